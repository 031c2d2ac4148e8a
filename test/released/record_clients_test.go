//go:build record

package released_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"os/exec"
)

// clients records the version of each client, and the digests of the files that it ships.
func (r *recorder) clients() {
	contents := map[string]clientContent{}
	for _, client := range clientPackages {
		git := exec.CommandContext(r.Context(), "git", "-C", root, "archive", "--format=zip", r.release.commit, client.dir)
		archive, err := git.Output()
		if err != nil {
			r.Fatalf("read %s of the release: %v", client.dir, err)
		}
		tree, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
		r.must(err)
		contents[client.dir] = client.content(r.T, tree)
	}
	text, err := json.MarshalIndent(contents, "", " ")
	r.must(err)
	r.write("clients.json", append(text, '\n'))
}
