package review

import "fmt"

// Each set of samples is a query for the columns n (the sample's number), network, pair, price, spread, members and
// round_time. nodeRows derives the table's other columns from those.
const (
	// ordinarySamples are what any network signs: a price that repeats, two pairs in one round, members that agree
	// exactly and others that don't, and a price with every decimal that the signature covers.
	ordinarySamples = `SELECT n, network, pair, price, spread, members, date_trunc('hour', now() - interval '10 minutes') + minute::interval
	FROM (VALUES
		(1, 'n', 'ETH-USD', 3192.43, 0, 3, '0 minutes'),
		(2, 'n', 'ETH-USD', 3192.43, 0, 3, '10 minutes'),
		(3, 'n', 'SOL-USD', 150.123456789012345678, 0.5, 4, '10 minutes'),
		(4, 'gossip-price', 'BTC-USD', 97000.5, 12, 4, '10 minutes')
	) rounds (n, network, pair, price, spread, members, minute)`

	// variedSamples lie on both sides of any threshold that a fill is likely to have, such as spread > 1000. They have
	// prices from 0.01 to a million, spreads of up to half the price, and networks of different sizes.
	variedSamples = `SELECT row_number() OVER (), 'n', 'ETH-USD', trim_scale(price), trim_scale(round(price * apart, 4)), members,
		date_trunc('minute', now())
	FROM generate_series(-8, 24) step, round(10 ^ (step / 4.0), 4) price, unnest('{0, 0.0001, 0.01, 0.5}'::numeric[]) apart,
		unnest('{1, 4, 31}'::int[]) members`

	// largestSamples have the longest names and the highest price that nodes accept.
	largestSamples = `SELECT 1, repeat('n', 32), repeat('A', 12) || '-' || repeat('B', 12), 99999999999999999999.999999999999999999, 0, 31,
		date_trunc('minute', now())`
)

// nodeRows turns samples into the columns that every node version writes, and created_time. The times that no
// signature covers have whole seconds, because rounding them does no harm.
const nodeRows = `SELECT '0x' || md5(n::text) || md5(n::text) AS id, network::text, pair::text, price,
	'0x' || lpad('1', 40, '0') AS first_signer,
	(SELECT jsonb_agg(jsonb_build_object('signer', '0x' || lpad(member::text, 40, '0'),
		'signature', '0x' || repeat(md5(n::text), 4) || '1b')) FROM generate_series(1, members) member) AS sign_data,
	CASE n WHEN 1 THEN '[]' ELSE jsonb_build_array('0x' || repeat(md5(n::text), 2)) END AS proof,
	price - spread AS lowest, price + spread AS highest, members AS observers, round_time,
	round_time + interval '0.123 seconds' AS observed_time, round_time + interval '1 second' AS lastsigned_time,
	date_trunc('second', now()) AS created_time
FROM (%s) samples (n, network, pair, price, spread, members, round_time)`

// step is one stage of the simulated insert, such as a fill. It selects from the rows of the stage before it.
type step struct {
	selectList string // the value of every column after this stage
	rowName    string // the name by which selectList can refer to the row
}

// sampleRows returns a subquery for the samples, as nodes send them and the given steps then change them.
func sampleRows(samples string, steps ...step) string {
	query := fmt.Sprintf(nodeRows, samples)
	for _, s := range steps {
		query = "SELECT " + s.selectList + " FROM (" + query + ") " + s.rowName
	}
	return "(" + query + ")"
}

// storedRows returns a FROM item named prices, with the ordinary samples after the steps so far.
func (r *review) storedRows() string { return sampleRows(ordinarySamples, r.steps...) + " prices" }
