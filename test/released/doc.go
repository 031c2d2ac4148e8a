// Package released tests the code for compatibility with every release: its stored files, peer messages,
// command output and exported names. The slow tests also run released and current binaries together.
package released
