// Package members has the test that changes members and quorum of running networks: real processes, Postgres,
// and the files of 'org new' and 'org change'. It takes five minutes:
//
//	scripts/slow.sh -v ./test/members
package members
