package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Each set of samples is a query for the columns network, pair, price, below, above, members and age. below and above
// are the distances from the price to the lowest and the highest observation, and age is the round's age in seconds.
// nodeRows derives the table's other columns from those.
const (
	// sizeSamples have the longest names that nodes accept, a price with every decimal that the signature covers, and
	// every number of members.
	sizeSamples = `SELECT repeat('n', 32), repeat('A', 12) || '-' || repeat('B', 12), 150.123456789012345678, 0.5, 0.5, members, 60 + members
	FROM generate_series(1, 31) members`

	// priceSamples have prices from 1e-8 to 1e10, which covers markets from SHIB-USD to BTC-IDR. The members agree
	// exactly, or some are up to half the price away, on one side or on both.
	priceSamples = `SELECT 'n', 'ETH-USD', trim_scale(price), trim_scale(price * below), trim_scale(price * above), 4,
		100 + row_number() OVER ()
	FROM generate_series(-32, 40) step, round(10 ^ (step / 4.0), 2 - step / 4) price,
		(VALUES (0, 0), (0, 0.01), (0.01, 0), (0.0001, 0.0001), (0.01, 0.01), (0.5, 0.5)) spreads (below, above)`

	// highestSample has the highest price that nodes accept. The nodes' own columns must hold it, but a formula such as
	// (price * 1e8)::bigint needn't.
	highestSample = "VALUES ('n', 'ETH-USD', 99999999999999999999.999999999999999999, 0, 0, 31, 0)"

	// agreementSamples differ only in whether the members agree exactly.
	agreementSamples = "VALUES ('n', 'ETH-USD', 3192.43, 0, 0, 4, 1), ('n', 'ETH-USD', 3192.43, 0.01, 0.01, 4, 1)"
)

// maxNamed limits the networks and the pairs that twinSamples takes from the file.
const maxNamed = 32

// twinSamples returns samples that differ only in the network, the base asset, the quote asset or the round. So they
// share the value of every key that doesn't identify a price. They include the networks and pairs that the file names,
// because its SQL may treat those differently.
func (r *review) twinSamples() string {
	networks, pairs := []string{"n", "m"}, []string{"ETH-USD", "BTC-USD", "ETH-EUR"}
	for _, name := range r.file.Names {
		_, pairErr := price.ParsePair(name)
		switch {
		case slices.Contains(networks, name), slices.Contains(pairs, name):
		case global.ValidNetwork(name) && len(networks) < maxNamed:
			networks = append(networks, name)
		case pairErr == nil && len(pairs) < maxNamed:
			pairs = append(pairs, name)
		}
	}
	return fmt.Sprintf(`SELECT network, pair, 3192.43, 0, 0, 3, age
	FROM unnest('{%s}'::text[]) network, unnest('{%s}'::text[]) pair, generate_series(1, 2) age`,
		strings.Join(networks, ","), strings.Join(pairs, ","))
}

// validSamples returns the rows that every object must work for.
func (r *review) validSamples() string {
	return r.twinSamples() + " UNION ALL " + sizeSamples + " UNION ALL " + priceSamples
}

// nodeRows turns samples into the columns that every node version writes, and created_time. Twins have the same
// signatures, proof and observed_time. The times that no signature covers have whole seconds, because rounding them
// does no harm. With one member, there is no proof and no delay. The signatures come from an array that
// Postgres builds once, because building them for each row would take most of the review's time.
const nodeRows = `SELECT '0x' || repeat(md5(concat(network, pair, age)), 2) AS id, network::text, pair::text, price,
	'0x' || lpad('1', 40, '0') AS first_signer,
	(ARRAY(SELECT jsonb_agg(jsonb_build_object('signer', '0x' || lpad(member::text, 40, '0'),
		'signature', '0x' || repeat(md5(member::text), 4) || '1b')) OVER (ORDER BY member)
		FROM generate_series(1, 31) member ORDER BY member))[members] AS sign_data,
	CASE members WHEN 1 THEN '[]' ELSE jsonb_build_array('0x' || repeat(md5(members::text), 2)) END AS proof,
	price - below AS lowest, price + above AS highest, members AS observers, times.round_time,
	CASE members WHEN 1 THEN times.round_time ELSE times.signed - interval '0.877 seconds' END AS observed_time,
	CASE members WHEN 1 THEN times.round_time ELSE times.signed END AS lastsigned_time,
	date_trunc('second', now()) AS created_time
FROM (%s) samples (network, pair, price, below, above, members, age), LATERAL (
	SELECT date_trunc('minute', now()) - age * interval '1 second', date_trunc('minute', now())
) times (round_time, signed)`
