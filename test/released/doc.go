// Package released tests today's code against every release: the files that it stored, its messages, its
// command output and its exported names. The slow tests also run each release's program beside today's.
package released
