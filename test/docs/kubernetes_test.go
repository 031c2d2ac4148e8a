package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

const manifestFile = "deploy/kubernetes/gossip-price.yaml"

// The manifest must follow the rules in docs/guides/kubernetes.md. scripts/kubernetes.sh deploys it.
func TestManifestHasRequiredPodSettings(t *testing.T) {
	t.Parallel()
	var sets, headless int
	for object := range strings.SplitSeq(withoutComments(t, manifestFile), "\n---\n") {
		if strings.Contains(object, "clusterIP: None") {
			headless++
			wantLines(t, object, "publishNotReadyAddresses: true")
		}
		if strings.Contains(object, "volumeClaimTemplates:") {
			wantLines(t, object, "fsGroupChangePolicy: OnRootMismatch")
		}
		if !strings.Contains(object, "kind: StatefulSet") {
			continue
		}
		sets++
		wantLines(t, object,
			"replicas: 1",
			"podManagementPolicy: Parallel",
			"enableServiceLinks: false",
			"fsGroup: 10001",
			`secret: \{secretName: \w+, defaultMode: 0400\}`,
			`livenessProbe:\n +httpGet: \{path: /healthz, port: api\}`,
			`limits: \{memory: \w+\}`,
			`- \{name: roster, mountPath: /etc/gossip-price, readOnly: true\}`,
		)
	}
	if sets != 2 || headless != sets {
		t.Errorf("got %d StatefulSets and %d headless Services, want 2 of each", sets, headless)
	}
}

// A node fails to start if an unknown GP_ variable is set.
func TestManifestSetsOnlyKnownVariables(t *testing.T) {
	t.Parallel()
	known := map[string]bool{}
	for _, setting := range config.Settings() {
		known[setting.Name] = true
		known[setting.Name+config.FileSuffix] = setting.Secret
	}
	names := regexp.MustCompile(`name: (GP_\w+)`).FindAllStringSubmatch(withoutComments(t, manifestFile), -1)
	if len(names) == 0 {
		t.Error("the manifest sets no GP_ variables, want at least one")
	}
	for _, name := range names {
		if !known[name[1]] {
			t.Errorf("the manifest sets %s, which is not a known setting", name[1])
		}
	}
}
