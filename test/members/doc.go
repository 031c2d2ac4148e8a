// Package members tests changes to the members and quorum of a running network. It uses real processes,
// Postgres, and the files that 'org new' and 'org change' write. The tests take about five minutes:
//
//	scripts/slow.sh -v ./test/members
package members
