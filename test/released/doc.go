// Package released tests the two compatibility promises: the stored data of every release opens whole, and today's
// program behaves like the latest release. The slow tests also run that release's binary together with today's.
package released
