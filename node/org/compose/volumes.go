// Package compose implements the steps that the repository's docker-compose.yaml runs, so that each cluster has keys
// and passwords of its own. It may use package org, the settings and keys, but never a running node.
//
// The steps are part of the binary because the image has no shell.
package compose

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

// Volumes is the directory under which docker-compose.yaml mounts the volumes. Each service mounts only those that it
// may read.
type Volumes string

func (v Volumes) path(names ...string) string {
	return filepath.Join(string(v), filepath.Join(names...))
}

func (v Volumes) roster() string              { return v.path("cluster", "roster.txt") }
func (v Volumes) bootstrapAddr() string       { return v.path("cluster", "bootstrap.txt") }
func (v Volumes) key(service string) string   { return v.path("nodes", service, "node.key") }
func (v Volumes) password(user string) string { return v.path("passwords", user, "password") }
func (v Volumes) passfile(user string) string { return v.path("passwords", user, "pgpass") }

// write replaces a file atomically. Every user may read it, because Postgres and Grafana run as other users. What keeps
// a password from a service is that it doesn't mount the volume.
func write(path, text string) error { return atomicfile.Write(path, []byte(text), 0o644) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
