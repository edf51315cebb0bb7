name: toolchains
description: Installs what CONTRIBUTING.md lists. The scripts in .ci install the rest.
runs:
  using: composite
  steps:
    - shell: bash
      run: rustup toolchain install
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - uses: actions/setup-node@v5
      with:
        node-version: "26"
