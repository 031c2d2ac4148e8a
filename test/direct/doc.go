// Package direct tests a real node process without GP_PRICEURL, so that it paces, selects and batches its requests as
// in production. The node runs in a Linux network namespace that has only loopback, where the exchanges' host names
// lead to a mock. It needs root. Run it with scripts/slow.sh ./test/direct.
package direct
