package rows_test

import (
	"encoding/csv"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// sign returns a valid row whose round starts the given number of minutes after the start of 2026.
func sign(t rapid.TB, value string, minutes int) consensus.Row {
	t.Helper()
	key, _ := signing.ParseKey(strings.Repeat("11", 32))
	p, _ := price.Parse(value)
	policy := consensus.Policy{
		Network: "acme", Pairs: []price.Pair{"ETH-USD"}, Roster: []signing.Address{key.Address()},
		Interval: time.Minute, Quorum: 1, MaxDeviation: 10_000, ClockSkew: time.Second,
	}
	now := time.Date(2026, time.January, 1, 0, minutes, 0, minutes%1000*1e6, time.UTC)
	engine := consensus.NewEngine(policy, key)
	quotes := []price.Quote{{Pair: "ETH-USD", Price: p, At: now}}
	if _, err := engine.Observe(now, now, policy.AttemptAt(now), quotes); err != nil {
		t.Fatal(err)
	}
	step, err := engine.Step(now, true)
	if err != nil {
		t.Fatal(err)
	}
	return step.Certificates[0].Row("acme", "ETH-USD")
}

// fields maps a row's column names to their values as text.
type fields map[string]string

func fieldsOf(row consensus.Row) fields {
	text, _ := json.Marshal(row)
	var values map[string]json.RawMessage
	_ = json.Unmarshal(text, &values)
	f := fields{}
	for name, value := range values {
		f[name] = strings.Trim(string(value), `"`)
	}
	return f
}

func asTable(separator rune, all ...fields) string {
	names := slices.Sorted(maps.Keys(all[0]))
	records := [][]string{names}
	for _, f := range all {
		var cells []string
		for _, name := range names {
			cells = append(cells, f[name])
		}
		records = append(records, cells)
	}
	var text strings.Builder
	table := csv.NewWriter(&text)
	table.Comma = separator
	_ = table.WriteAll(records)
	return text.String()
}

func drawRow(t *rapid.T) consensus.Row {
	value := rapid.StringMatching(`[0-9]{1,19}\.[0-9]{0,17}[1-9]`).Draw(t, "price")
	return sign(t, value, rapid.IntRange(0, 5_000_000).Draw(t, "minutes"))
}

func oneOf(t *rapid.T, forms ...string) string { return rapid.SampledFrom(forms).Draw(t, "form") }

func drawTime(t *rapid.T, at consensus.Time) string {
	zone := time.FixedZone("", 900*rapid.IntRange(-48, 56).Draw(t, "zone"))
	return oneOf(t, at.Format(consensus.TimeFormat), at.Format("2006-01-02 15:04:05.999"),
		at.In(zone).Format("2006-01-02 15:04:05.000000-07:00"), strconv.FormatInt(at.UnixMilli(), 10))
}

// drawFields formats each value the way one of the supported export tools would.
func drawFields(t *rapid.T, row consensus.Row) fields {
	f := fieldsOf(row)
	whole, fraction, _ := strings.Cut(f["price"], ".")
	f["price"] = oneOf(t, whole+"."+fraction+"0000", "0."+whole+fraction+"E+"+strconv.Itoa(len(whole)))
	f["round_time"] = drawTime(t, row.RoundTime)
	f["observed_time"] = drawTime(t, row.ObservedTime)
	for _, name := range []string{"sign_data", "proof"} {
		f[name] = strings.ReplaceAll(f[name], `"`, oneOf(t, `"`, "'"))
	}
	return f
}

func drawFile(t *rapid.T, f fields) string {
	line, _ := json.Marshal(f)
	list, _ := json.MarshalIndent([]fields{f}, "", "  ")
	german := maps.Clone(f)
	for _, name := range []string{"price", "lowest", "highest"} {
		german[name] = replace(f[name], ".", ",")
	}
	text := oneOf(t, string(line), string(list), asTable(',', f), asTable('|', f),
		asTable('\t', german), "sep=;\n"+asTable(';', german))
	return strings.ReplaceAll(text, "\n", oneOf(t, "\n", "\r\n"))
}

func TestReadRoundTripsEveryExportFormat(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		row := drawRow(t)
		valid, faults := verify(drawFile(t, drawFields(t, row)))
		if faults != "" || !reflect.DeepEqual(valid, []consensus.Row{row}) {
			t.Fatalf("got rows %v and errors %q, want only %v", valid, faults, row)
		}
	})
}

func TestAlteredRowNeverVerifies(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		row := drawRow(t)
		shift := rapid.SampledFrom([]time.Duration{time.Millisecond, time.Second, -time.Hour}).Draw(t, "shift")
		switch oneOf(t, "price", "pair", "time", "zone") {
		case "price":
			row.Price = row.Price.Times(rapid.Uint64Range(2, 10).Draw(t, "factor"), 1)
		case "pair":
			row.Pair = "BTC-USD"
		case "time":
			row.ObservedTime.Time = row.ObservedTime.Add(shift)
		case "zone":
			row.RoundTime.Time = row.RoundTime.Add(shift)
			row.ObservedTime.Time = row.ObservedTime.Add(shift)
		}
		valid, faults := verify(drawFile(t, drawFields(t, row)))
		if len(valid) > 0 || faults == "" || strings.Count(faults, "an export tool") != strings.Count(faults, "forged") {
			t.Fatalf("got %d valid rows, want none and an error that suggests both forgery and an export tool, or neither:\n%s",
				len(valid), faults)
		}
	})
}

func TestReadErrorNamesTheInvalidColumn(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		f := drawFields(t, drawRow(t))
		name := oneOf(t, "id", "pair", "price", "round_time", "observed_time", "first_signer", "sign_data", "proof")
		f[name] = oneOf(t, "", "#VALUE!", "####", "NaN", "-1", "1E+99")
		want := name + " " + strconv.Quote(f[name])
		if f[name] == "" {
			want = "missing " + name
		}
		valid, faults := verify(drawFile(t, f))
		if len(valid) > 0 || !strings.Contains(faults, want) {
			t.Fatalf("got %d valid rows, want none and %q in:\n%s", len(valid), want, faults)
		}
	})
}

// If both this reader and the protocol's strict decoder accept a JSON row, they must agree on its contents.
func FuzzRead(f *testing.F) {
	f.Add(oneRow(f))
	for _, name := range []string{"prices.csv", "psql-pretty.json", "pandas-split.json", "pandas-repr.csv"} {
		f.Add(fixture(f, "same/"+name))
	}
	f.Fuzz(func(t *testing.T, text string) {
		valid, _ := verify(text)
		var strict consensus.Row
		if len(valid) > 0 && json.Unmarshal([]byte(text), &strict) == nil && !reflect.DeepEqual(valid[0], strict) {
			t.Errorf("read as %v, want %v", valid[0], strict)
		}
	})
}
