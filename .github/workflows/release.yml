name: release

on:
  push:
    tags: ['v[01].[0-9]+.[0-9]+', 'v[01].[0-9]+.[0-9]+-*'] # the versions that Go accepts for this module

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # The build runs third-party code, so it has no permission to publish. It uses no cache.
  build:
    runs-on: ubuntu-latest
    container:
      image: golang:1.26.11-bookworm@sha256:dc40a13b61304647ed7e5d581d246b86413dfc29d63c6d018310feb93cd98fc0
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with: {micromamba-version: 2.9.0-0, init-shell: none, generate-run-shell: false}
      - run: scripts/release.sh
      - name: Check that the binary reports the tag
        run: dist/gossip-price-linux-amd64 version | grep -F " $GITHUB_REF_NAME "
      - uses: actions/upload-artifact@v7
        with: {name: dist, path: dist, if-no-files-found: error}

  publish:
    needs: [ci, build]
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions:
      contents: write # the release
      packages: write # the image
      id-token: write # signs the provenance
      attestations: write
    steps:
      - uses: actions/checkout@v7
        with: {persist-credentials: false}
      - uses: actions/download-artifact@v8
        with: {name: dist, path: dist}
      - run: sha256sum --check SHA256SUMS
        working-directory: dist
      - uses: actions/attest-build-provenance@v4
        with: {subject-path: dist/*}
      - name: Push the image
        id: image
        env:
          TOKEN: ${{ github.token }}
        run: |
          name=ghcr.io/${GITHUB_REPOSITORY,,}
          buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$TOKEN"
          digest=$(scripts/release-image.sh "$name:$GITHUB_REF_NAME")
          printf '%s\n' "name=$name" "digest=$digest" >>"$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}
      - name: Publish the release # last, so that a release is never incomplete
        env:
          GH_TOKEN: ${{ github.token }}
          IMAGE: ${{ steps.image.outputs.name }}:${{ github.ref_name }}@${{ steps.image.outputs.digest }}
        run: |
          [[ $GITHUB_REF_NAME == *-* ]] && prerelease=true || prerelease=false
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --prerelease="$prerelease" \
            --generate-notes --notes "Container image: \`$IMAGE\`"
