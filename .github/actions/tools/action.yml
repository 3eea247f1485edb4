name: tools
description: Installs the tools of a tier of .ci/jobs.yaml.
inputs:
  tier:
    description: gate or full
    required: true
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: internal/tools/go.mod
        cache-dependency-path: "**/go.sum"
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
        cache: maven
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
    - uses: actions/setup-node@v6
      with:
        node-version-file: test/interop/page/package.json
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - if: inputs.tier == 'full'
      uses: mamba-org/setup-micromamba@v2
    - shell: bash
      env:
        TIER: ${{ inputs.tier }}
      run: sudo apt-get update -qq && sudo env "PATH=$PATH" .ci/install "$TIER"
