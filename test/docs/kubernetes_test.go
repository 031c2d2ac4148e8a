package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
)

const manifestFile = "deploy/kubernetes/gossip-price.yaml"

// TestManifestRules: the manifest keeps the rules of docs/guides/kubernetes.md. scripts/kubernetes.sh runs it.
func TestManifestRules(t *testing.T) {
	t.Parallel()
	var sets, headless int
	for object := range strings.SplitSeq(settingsOf(t, manifestFile), "\n---\n") {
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
		t.Errorf("%d StatefulSets, %d headless Services", sets, headless)
	}
}

// TestManifestSettings: a node does not start with a GP_ variable that it does not know.
func TestManifestSettings(t *testing.T) {
	t.Parallel()
	known := map[string]bool{}
	for _, setting := range config.Settings() {
		known[setting.Name] = true
		known[setting.Name+config.FileSuffix] = setting.Secret
	}
	names := regexp.MustCompile(`name: (GP_\w+)`).FindAllStringSubmatch(settingsOf(t, manifestFile), -1)
	if len(names) == 0 {
		t.Error("the manifest sets nothing")
	}
	for _, name := range names {
		if !known[name[1]] {
			t.Errorf("%s is no setting", name[1])
		}
	}
}
