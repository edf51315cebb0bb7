name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      jobs: ${{ steps.plan.outputs.jobs }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: plan
        run: |
          jobs=$(.ci/jobs)
          echo "jobs=$jobs" >>"$GITHUB_OUTPUT"

  steps:
    needs: plan
    name: ${{ matrix.job.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.plan.outputs.jobs) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: rustup target add x86_64-unknown-linux-musl aarch64-unknown-linux-gnu aarch64-apple-darwin
      - env:
          STEPS: ${{ matrix.job.steps }}
        run: |
          read -ra steps <<<"$STEPS"
          sudo --preserve-env env "PATH=$PATH" .ci/nightly "${steps[@]}"
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: ledger-${{ strategy.job-index }}
          path: docs/evidence/nightly.tsv
