// Package released tests the code for compatibility with every release: its stored files, peer messages
// and command output. The slow tests also run released and current binaries together.
package released
