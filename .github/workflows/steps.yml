# Runs each step of .ci/run as a job of its own, so that a failed step can be repeated alone.
name: Steps

on:
  workflow_call:
    inputs:
      all:
        description: Run the steps of `.ci/run all`, and not only what a change must pass
        type: boolean
        required: true

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  ALL: ${{ inputs.all && 'all' || '' }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: list
        run: |
          names=$(bash .ci/run ${ALL:+all} --list | jq --raw-input --null-input --compact-output '[inputs]')
          echo "names=$names" >> "$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.name }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.list.outputs.names) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # Some steps build earlier releases from their commits.
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          cache: npm
      - name: Install micromamba, with which some steps install their servers
        if: inputs.all
        run: |
          "$CONDA/bin/conda" create --yes --quiet --override-channels --channel conda-forge --prefix "$RUNNER_TEMP/mamba" micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      # In a new checkout, the script installs the packages first.
      - run: bash .ci/run ${ALL:+all} "$STEP"
        env:
          STEP: ${{ matrix.name }}
