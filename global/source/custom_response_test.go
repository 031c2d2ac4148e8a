package source_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global/source"
)

// reading is a source's keys, its response, and the price or a part of the error that they give.
type reading struct{ keys, body, want string }

func expectReadings(t *testing.T, readings []reading) {
	for _, c := range readings {
		t.Run(fmt.Sprintf("%s %.60s", c.keys, c.body), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newAPIMarket(t, c.keys, respondWith(http.StatusOK, c.body))
				w.expect(t, "ACME-USD", c.want)
				w.checkNoSecret(t)
			})
		})
	}
}

func TestLongDecimalsAreRoundedOnce(t *testing.T) {
	t.Parallel()
	expectReadings(t, []reading{
		{"price: $", `"2.718281828459045235360287471352662"`, "2.718281828459045235"},
		{"price: $", "1.0000000000000000004" + strings.Repeat("9", 200), "1"},
		{"price: $", "1.0000000000000000005" + strings.Repeat("0", 200) + "1", "1.000000000000000001"},
		{"price: $", "1.5E+003", "1500"},
		{"price: $", "1." + strings.Repeat("0", 2000), "not a positive decimal"},
		{"price: $", "1e999999999", "not a positive decimal"},
		// Release 294d75b breaks a tie differently in the two notations.
		{"price: $", "1.0000000000000000005", "1"},
		{"price: $", "1.0000000000000000005e0", "1.000000000000000001"},
	})
}

func TestAPISourceAppliesExponentAndInvert(t *testing.T) {
	t.Parallel()
	const pyth, book = "price: $.p, exponent: $.e", "bid: $.b, ask: $.a, invert: true"
	expectReadings(t, []reading{
		{pyth, `{"p": "326499000000", "e": -8}`, "3264.99"},
		{pyth, `{"p": 3, "e": "2.0"}`, "300"},
		{pyth, `{"p": 3}`, "$.e matches nothing"},
		{pyth, `{"p": 3, "e": 0.5}`, "$.e is not a whole number from -60 to 60"},
		{pyth, `{"p": 3, "e": 18446744073709551617}`, "$.e is not a whole number"},
		{pyth, `{"p": 3, "e": "` + token + `"}`, "$.e is not a whole number"},
		{pyth, `{"p": 3, "e": 20}`, "$.p is out of range"},
		{pyth, `{"p": 3, "e": -19}`, "$.p is out of range"},
		{"price: $, exponent: -3", "0.0123", "0.0000123"},
		{"price: $, decimals: 27", "1050000000000000000000000000", "1.05"},
		{"price: $, exponent: 10", "0.0000000000000000001234", "0.000000001234"},
		{"price: $, invert: true", "0.00024", "4166.6666666666667"},
		{"price: $, invert: true", "15", "0.066666666666666667"},
		{"price: $, invert: true", "7000", "0.000142857142857143"},
		{"price: $, invert: true", "0", "not a positive decimal"},
		{"price: $, invert: true, exponent: -2", "25", "4"},
		{"price: $, invert: true, min: 3, max: 5", "0.25", "4"},
		{"price: $, invert: true, max: 1", "0.25", "4 is above the configured max"},
		{book, `{"b": 0.00024, "a": 0.000241}`, "4158.0221300138313"},
		{book, `{"b": 0.000241, "a": 0.00024}`, "is above ask"},
	})
}

// The clock of a synctest bubble starts at 2000-01-01, which is 946684800.
func TestAPISourceParsesTimestampFormats(t *testing.T) {
	t.Parallel()
	const want = "the price's time is 1999-12-30 05:00:00Z"
	var readings []reading
	add := func(keys, want string, times ...string) {
		for _, at := range times {
			readings = append(readings, reading{"price: $.p, time: $.t" + keys, `{"p": 1, "t": "` + at + `"}`, want})
		}
	}
	zoned := []string{
		"946530000", "946530000.25", "9.4653e8", "946530000000", "946530000000000", "946530000000000000", "9.4653E+17",
		"1999-12-30T05:00:00Z", "1999-12-30t05:00:00.123456789z", "1999-12-30T05:00:00.000+0000", "1999-12-30 06:00:00+01",
		"1999-12-30 00:00:00 -0500", "1999-12-30T10:30+05:30", "1999-12-30 05:00:00 UTC", "Thu, 30 Dec 1999 05:00:00 GMT",
		"Thu, 30 Dec 1999 06:00:00 +0100",
	}
	add("", want, zoned...)
	add(", timezone: Asia/Tokyo", want, zoned...)
	add(", timezone: America/New_York", want, "1999-12-30T00:00:00", "1999-12-30 00:00", "1999-12-30")
	add(", timezone: America/New_York", "1999-07-01 04:00:00Z", "1999-07-01 00:00:00")
	add("", "1999-12-30 00:00:00Z", "1999-12-30", "19991230")
	add("", "$.t has no time zone: add a line such as 'timezone: ", "1999-12-30 05:00:00")
	add("", "$.t is not a time", "0", "-5", "1e99", "12/30/1999", "Thu, 30 Dec 1999 05:00:00 IST")
	expectReadings(t, readings)
}

// A halt must not depend on how the API spells the flag, and only decimal numbers are prices.
func TestHaltFlagsAndNumbersAreReadByValue(t *testing.T) {
	t.Parallel()
	var readings []reading
	add := func(condition, want string, values ...string) {
		for _, value := range values {
			readings = append(readings, reading{"price: $.nav, halt_if: " + condition, `{"nav": 7, "h": ` + value + `}`, want})
		}
	}
	for _, condition := range []string{"$.h", "$.h == 1", "$.h == 1.0", "$.h == True", "$.h != 0", "$.h != FALSE"} {
		add(condition, "halted", "true", "1", "1.0", `"1"`, `"True"`)
		add(condition, "7", "false", "0", "0.0", `"0"`, `"False"`)
		add(condition, "$.h is null", "null")
	}
	add("$.h", "$.h can't be compared", "2", `"closed"`, `""`)
	add("$.h == 1", "7", `""`, `"A"`) // a text field may mix digits with other codes
	add("$.h != 0", "halted", `""`, `"closed"`)
	add("$.h == H", "7", `"0"`)
	add("$.h == 503", "halted", "503.0")
	add("$.h == 503", "7", "1")
	add("$.h == 503", "$.h can't be compared", "true")
	add("$.h == yes", "halted", "true", `"Y"`)
	add("$.h == Y", "halted", "true", "1")
	add("$.h == Y", "7", `"N"`)
	// As flags these are equal, and as codes they differ. Either guess could sign a halted market.
	for condition, value := range map[string]string{
		"$.h == Y": `"1"`, "$.h == t": `"1"`, "$.h == N": `"0"`, "$.h != F": `"0"`, "$.h != 0": `"F"`, "$.h != 1": `"T"`,
	} {
		add(condition, "$.h…ambiguous…halt_if…true or false", value)
	}
	readings = append(readings, reading{"price: $.nav, halt_if: $.h == Y", `{"h": "1"}`, "ambiguous"})
	add("$.h == Y", "7", `"0"`) // they differ under either reading
	add("$.h != Y", "halted", `"0"`)
	add("$.h != 0", "7", `"N"`)
	add("$.h == 1", "halted", `"Y"`)
	add("$.h == true", "halted", `"1"`, `"Y"`)
	add("$.h == closed", "$.h can't be compared", "true", "1")
	add("$.h != null", "halted", `"news"`, "3")
	add("$.h != null", "7", "null", `"null"`)
	add("$.h != N", "halted", `"F"`)
	add("$.h == F", "7", `"O"`) // a status code that happens to spell a boolean
	for _, number := range []string{"0x1e2", "1_0e2", "1/2e1", "1,000", "Inf"} {
		readings = append(readings, reading{"price: $", `"` + number + `"`, "not a positive decimal"})
	}
	expectReadings(t, readings)
}

func TestContractOutputIsAnArrayOfWords(t *testing.T) {
	t.Parallel()
	const now, chainlink = 946684800, `decimals: 8, price: "$[1]", time: "$[3]", max_age: 25h`
	round := func(response, updated int64) []int64 { return []int64{77, response, updated, updated, 77} }
	for _, c := range []struct {
		keys  string
		words []int64
		lag   time.Duration // of the latest block
		want  string
	}{
		{"decimals: 16", []int64{231e12, 0, 0}, 0, "0.0231"},
		{"decimals: 6", append([]int64{1052300}, make([]int64, 127)...), 0, "1.0523"},
		{"decimals: 19", []int64{5}, 0, "0.000000000000000001"},
		{"exponent: -2, invert: true", []int64{25}, 0, "4"},
		{"decimals: 8", round(3e11, now), 0, `add a line such as 'price: "$[1]"'`},
		{"decimals: 8", []int64{77, 0, 0, 0, 0}, 0, "returned several values"},
		{"decimals: 0, max_age: 1h", []int64{5}, 59 * time.Minute, "5"},
		{chainlink, round(3e11, now-86400), 9 * time.Minute, "3000"},
		{chainlink, round(3e11, now-86400), 11 * time.Minute, "the latest block's time is 1999-12-31 23:49:00Z"},
		{chainlink, round(3e11, now-86400), -time.Hour, "in the future"},
		{chainlink, round(3e11, now-2*86400), 0, "stale: the price's time is 1999-12-30"},
		{chainlink, round(3e11, 0), 0, "$[3] is not a time"},
		{chainlink, round(-3e11, now), 0, "$[1] is not a positive decimal"},
		{chainlink, []int64{3e11}, 0, "$[1] matches nothing"},
		{`price: "$[0]", exponent: "$[2]"`, []int64{326499000000, 5, -8, now}, 0, "3264.99"},
		{`bid: "$[0]", ask: "$[1]", decimals: 1`, []int64{1000, 1002}, 0, "100.1"},
		{`price: "$[0]", halt_if: "$[1]", decimals: 0`, []int64{5, 1}, 0, "halted"},
	} {
		t.Run(c.keys+" "+c.want, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				output := "0x"
				for _, word := range c.words {
					output += strings.Repeat(fmt.Sprintf("%016x", uint64(word>>63)), 3) + fmt.Sprintf("%016x", uint64(word))
				}
				head := map[string]string{"number": "0x10", "timestamp": fmt.Sprintf("%#x", time.Now().Add(-c.lag).Unix())}
				results := map[string]any{"eth_chainId": "0x1", "eth_getBlockByNumber": head, "eth_call": output}
				newTestMarket(t, withFeeds(t, source.Config{}, `
sources:
  rate: {rpc: "http://rpc.test", chain_id: 1, contract: 0x00000000000000000000000000000000000000aa,
         call: rate(), pair: A-USD, `+c.keys+`}
pairs: {A-USD: {sources: [rate]}}`), func(w http.ResponseWriter, r *http.Request) {
					var request struct{ Method string }
					_ = json.NewDecoder(r.Body).Decode(&request)
					_ = json.NewEncoder(w).Encode(map[string]any{"result": results[request.Method]})
				}).expect(t, "A-USD", c.want)
			})
		})
	}
}
