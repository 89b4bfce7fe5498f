# Runs the gate on every change, and the full suite and fresh seeds every night. A tag such as v1.2.3 runs all of them,
# and then publishes a release. A manual run rehearses a release: it runs everything but publishing, even on a tag.
# docs/internals/releasing.md lists the settings that publishing needs.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: "17 2 * * *"

# Each publishing job adds only the permissions that it needs. The jobs that run npm dependencies can only read.
# Signing needs `id-token` to obtain a short-lived certificate, and `attestations` to store the signed statement.
permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15]
        node: ["20.19", "24", "26"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ matrix.node }}
      - run: npm test
      - run: npm run test:core
        if: ${{ !cancelled() }}

  windows:
    runs-on: windows-2025
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
      # This installs and builds, and then prints the help of `kqueuey dev`.
      - run: npm start -- --help
      - run: node test/system/platforms/windows-scenario.ts

  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
      # The script needs root to install system packages.
      - run: sudo env "PATH=$PATH" .ci/run

  # This is the only test of the image on its real base image and with a Docker engine.
  compose:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      COMPOSE_FILE: deploy/docker/compose.yaml
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: docker compose build
      - name: Check that a message survives the replacement of all containers
        run: |
          start() {
            docker compose up --wait --wait-timeout 180
            for port in 9324 9334 9344; do
              curl --fail --silent --show-error --retry 60 --retry-delay 1 --retry-all-errors "http://127.0.0.1:$port/readyz"
            done
          }
          start
          docker compose exec -T node1 kqueuey queue create orders
          docker compose exec -T node2 kqueuey send orders "first order"
          docker compose down
          start
          docker compose exec -T node3 kqueuey receive orders --ack --wait 20s | grep "first order"
      - name: Check that every node shuts down gracefully
        run: |
          docker compose stop
          test "$(docker compose ps --all --quiet | xargs docker inspect --format '{{.State.ExitCode}}' | xargs)" = "0 0 0"
      - if: failure()
        run: docker compose logs

  long-tests:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    strategy:
      fail-fast: false
      matrix:
        command: ["test:full", "explore -- --minutes 60"]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26.8"
          cache: false
      - uses: mamba-org/setup-micromamba@v3
      - run: sudo .ci/install-packages full
      # The tests need root to inject network and disk faults and to build the container image.
      - run: sudo env "PATH=$PATH" CI=true npm run ${{ matrix.command }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: failures-${{ strategy.job-index }}
          path: |
            .kqueuey/
            !.kqueuey/checks/compile-cache/
          include-hidden-files: true

  build:
    if: github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version-file: .nvmrc
      - run: node scripts/run.mjs --no-build scripts/check-tag.ts "$GITHUB_REF_NAME"
        if: github.ref_type == 'tag'
      # Trusted publishing cannot create a package, and the image must not be pushed without the packages.
      - name: Check that both packages exist on npm
        if: github.event_name == 'push'
        run: npm view kqueuey name && npm view @kqueuey/client name
      # This one chart package is both pushed to the registry and attached to the release.
      - run: npm run release -- --image "ghcr.io/${GITHUB_REPOSITORY,,}"
      - name: Check that the chart names the image
        run: helm template release/kqueuey-chart-*.tgz --set auth=off | grep --fixed-strings "ghcr.io/${GITHUB_REPOSITORY,,}:"
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: release/
          if-no-files-found: error
          compression-level: 0
      - name: Build the image for both architectures, without pushing it
        run: |
          docker buildx create --use
          docker buildx build --platform linux/amd64,linux/arm64 --file deploy/docker/Dockerfile .

  # Every other publishing job depends on this one, and is skipped with it.
  publish-image:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: [test, windows, gate, compose, long-tests, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Log in to the container registry
        env:
          TOKEN: ${{ github.token }}
        run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      # The Dockerfile runs commands only on the builder's architecture, so the build needs no emulator.
      - name: Build and push the image
        id: image
        run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}"
          docker buildx create --use
          docker buildx build --push --platform linux/amd64,linux/arm64 --file deploy/docker/Dockerfile \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --metadata-file "$RUNNER_TEMP/image.json" \
            --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" .
          digest=$(jq --exit-status --raw-output '."containerimage.digest"' "$RUNNER_TEMP/image.json")
          printf '%s\n' "name=$image" "digest=$digest" >>"$GITHUB_OUTPUT"
      - name: Sign the image
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
          # A storage record would need another permission.
          create-storage-record: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release
      - run: cp release/*.cdx.json "$RUNNER_TEMP/sbom.json"
      # The input `sbom-path` refuses an SBOM without a serial number, which ours omits to be reproducible.
      - name: Attach the SBOM to the image
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}
          predicate-type: https://cyclonedx.org/bom
          predicate-path: ${{ runner.temp }}/sbom.json
          push-to-registry: true
          create-storage-record: false

  publish-chart:
    needs: publish-image
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: release
    permissions:
      packages: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Push the chart
        id: chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          charts="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm push kqueuey-chart-*.tgz "oci://$charts" 2>&1 | tee push.log
          digest=$(grep --only-matching --perl-regexp '^Digest: \K\S+' push.log)
          printf '%s\n' "name=$charts/kqueuey" "digest=$digest" >>"$GITHUB_OUTPUT"
      - name: Sign the chart
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.chart.outputs.name }}
          subject-digest: ${{ steps.chart.outputs.digest }}

  # A version on npm cannot be replaced, so this waits for the image. Each package has its own job, which can be rerun.
  publish-npm:
    needs: publish-image
    strategy:
      fail-fast: false
      matrix:
        package: [kqueuey, kqueuey-client]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: release
    permissions:
      # With trusted publishing, the job's identity authenticates it to npm and signs the provenance statement.
      id-token: write
    steps:
      # Trusted publishing needs npm 11.5.1 or later, which this version of Node includes.
      - uses: actions/setup-node@v6
        with:
          node-version: "24.24.1"
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Publish the package
        env:
          PACKAGE: ${{ matrix.package }}
        run: npm publish "./$PACKAGE-${GITHUB_REF_NAME#v}.tgz" --access public --provenance

  publish-files:
    needs: [publish-npm, publish-chart]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: release
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - name: Sign every file of the release
        uses: actions/attest@v4
        with:
          subject-path: "*"
      - run: cp ./*.cdx.json "$RUNNER_TEMP/sbom.json"
      - name: Attach the SBOM to the archives and packages
        uses: actions/attest@v4
        with:
          subject-path: |
            *.tar.gz
            *.tgz
          predicate-type: https://cyclonedx.org/bom
          predicate-path: ${{ runner.temp }}/sbom.json
      - name: Create the GitHub release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          changelog="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md"
          gh release create "$GITHUB_REF_NAME" ./* --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "KQueuey ${GITHUB_REF_NAME#v}" --notes "Read the [changelog]($changelog) before you upgrade."

  # This job has no checkout, so it uses only what a user gets from the registry.
  try-published:
    needs: publish-files
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/setup-node@v6
        with:
          node-version: lts/*
      # The registry scans a new version before it serves it, which can take over 15 minutes. This step waits for 30.
      - name: Install the published packages
        run: |
          version="${GITHUB_REF_NAME#v}"
          npm init --yes
          for _ in {1..60}; do
            npm install --prefer-online "kqueuey@$version" "@kqueuey/client@$version" && break
            sleep 30
          done
          test "$(node_modules/.bin/kqueuey --version)" = "$version"
      - name: Send a message with the client, and receive it with the command
        run: |
          node_modules/.bin/kqueuey dev &
          cluster=$!
          trap 'kill "$cluster"; wait "$cluster"' EXIT
          node --input-type=module --eval '
            import { createClient } from "@kqueuey/client";
            const client = createClient({ endpoints: ["http://127.0.0.1:9324"], timeoutMs: 60_000 });
            await client.createQueue("orders");
            await client.queue("orders").send("first order");
            await client.close();'
          node_modules/.bin/kqueuey receive orders --ack --wait 20s | grep "first order"
