# Builds the packages of a tag, and attaches them to a draft of a release. It publishes nothing.
# A manual run on a branch is a rehearsal, which keeps the packages as artifacts.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - name: Build the static binary
        run: |
          sudo apt-get update
          sudo apt-get install -y --no-install-recommends musl-tools
          SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) packaging/static
          mkdir packages
          cp target/ottla-*.tar.gz* packages
      - name: Compare the version with the tag
        if: github.ref_type == 'tag'
        run: test "$(target/dist/ottla -V)" = "ottla ${GITHUB_REF_NAME#v}"
      - name: Build the Debian package
        run: packaging/tool cargo-deb -p ottla --no-build --no-strip --compress-type gzip --output packages/
      - name: Build and test the wheel
        run: |
          packaging/wheel packages
          python -m pip install packages/*.whl pytest -r e2e/clients/confluent-kafka/requirements.txt
          python -m pytest integrations/python
      - name: Build and test the images
        run: |
          version=$(target/dist/ottla -V | cut -d' ' -f2)
          packaging/image-files
          docker build --build-context files=target/image --tag ottla --tag "ottla:$version" .
          docker build --build-context files=target/image --target testcontainers --tag ottla-testcontainers:8.0.0 .
          docker compose up --wait --no-build --pull never
          target/dist/ottla demo
          docker compose down --volumes
          docker save "ottla:$version" ottla-testcontainers:8.0.0 | gzip >"packages/ottla-$version-$(uname -m)-image.tar.gz"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: packages
          if-no-files-found: error

  draft:
    if: github.ref_type == 'tag'
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    # This job runs no code of the repository or of its dependencies.
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          path: packages
          merge-multiple: true
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes "See CHANGELOG.md." packages/*
