package review

import (
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

// Severity says whether a problem affects every network. A failure on a sample may be due to the sample, so it is
// harmful only if the owner's real rows would cause it too.
type Severity int

const (
	// Risky means that the object works for some networks, and may be what the owner wants. migrate warns about it.
	Risky Severity = iota
	// Harmful means that ordinary rows of any network would be altered, lost or duplicated. migrate never creates the object.
	Harmful
)

var (
	// networkWords are the columns and SQL words whose real values the samples can't predict: the owner's names and
	// addresses, the contents of other tables, and the nodes' role with its settings.
	networkWords = []string{"network", "pair", "first_signer", "select", "current_setting", "current_user", "session_user"}
	// timeWords are the columns and SQL words that hold a time. In the samples, they are all close to the time of the review.
	timeWords = []string{"round_time", "observed_time", "lastsigned_time", "now"}
)

// dependsOnNetwork reports whether SQL from the file mentions a network word or a network-specific column.
func (r *review) dependsOnNetwork(fileSQL string) bool {
	return mentions(fileSQL, networkWords...) || mentions(fileSQL, r.networkSpecific...)
}

// dependsOnTime reports whether SQL from the file mentions a time word.
func dependsOnTime(fileSQL string) bool { return mentions(fileSQL, timeWords...) }

// markNetworkSpecific records that a column's values in the owner's network may be unlike those in the samples.
func (r *review) markNetworkSpecific(name string) {
	if !slices.Contains(timeWords, name) { // a time column counts as a time, even if the file gives it a formula
		r.networkSpecific = append(r.networkSpecific, name)
	}
}

// badValueSeverity judges SQL that runs, but gives a sample a value that is null or too long for its column.
//
// Real rows with another pair, price or time may get a good value. For example,
// CASE WHEN round_time < '2026-01-01' THEN 1 END is null for the samples, but not in an archive of 2025, so it is risky.
// nullif(highest, lowest) mentions none of those, and is null whenever the members agree, so it is harmful.
func (r *review) badValueSeverity(fileSQL string) Severity {
	if r.dependsOnNetwork(fileSQL) || dependsOnTime(fileSQL) || mentions(fileSQL, "price") {
		return Risky
	}
	return Harmful
}

// errorSeverity judges SQL for which Postgres raises an error.
//
// Unlike in badValueSeverity, a time is no excuse, because SQL that can't process today's date is unlikely to process
// tomorrow's. For example, extract(epoch FROM round_time) * 1000 overflows an integer for every round.
func (r *review) errorSeverity(err *pgconn.PgError, fileSQL string) Severity {
	switch {
	case errorClass(err) == classInvalidSQL, err.Code == invalidArgument:
		// These don't depend on the row. But a setting that migrate's role is missing may exist for the nodes' role.
		if mentions(fileSQL, "current_setting") {
			return Risky
		}
		return Harmful
	case err.Code == numberOutOfRange && mentions(fileSQL, "price", "lowest", "highest"):
		return Risky // numeric(3, 2) can't hold the price of BTC, but it can hold that of a stablecoin
	case errorClass(err) == classBadData && !r.dependsOnNetwork(fileSQL):
		return Harmful // such as a division by highest - lowest
	default:
		// Either the data depends on the network, as in a cast of pair to the owner's enum, or the error comes from the
		// owner's own domain or function, whose rules the review doesn't know.
		return Risky
	}
}
