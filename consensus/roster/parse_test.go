package roster_test

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// anvilKey is the publicly known first private key of Anvil and Hardhat.
const anvilKey = "ac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80"

// day returns midnight on day n of January 2000, the month in which synctest's clock starts.
func day(n int) time.Time { return time.Date(2000, time.January, n, 0, 0, 0, 0, time.UTC) }

func address(n int) signing.Address { return signing.Address{0xab, byte(n >> 8), byte(n), 0xcd, 0xef} }

// expand replaces <1> to <4> with addresses, and (1) to (4) with days.
func expand(text string) string {
	for n := 1; n <= 4; n++ {
		text = strings.ReplaceAll(text, fmt.Sprintf("<%d>", n), address(n).String())
		text = strings.ReplaceAll(text, fmt.Sprintf("(%d)", n), day(n).Format(time.RFC3339))
	}
	return text
}

// parse parses a valid roster with a default quorum of 1.
func parse(t *testing.T, text string) *roster.Roster {
	t.Helper()
	r, err := roster.Parse(strings.NewReader(expand(text)), 1)
	if err != nil {
		t.Fatalf("Parse(%.400q) = %v, want a valid roster", text, err)
	}
	return r
}

func TestMemberAndQuorumLinesAreSortedCopies(t *testing.T) {
	t.Parallel()
	r := parse(t, "# acme\nquorum=2 from=(2)\n<2> until=(3) from=(2) # node #2 \n\n<1>\nquorum=1")
	members := []roster.MemberLine{
		{Address: address(1), Line: 5},
		{Address: address(2), From: day(2), Until: day(3), Comment: "node #2", Line: 3},
	}
	quorums := []roster.QuorumLine{{Count: 1, Line: 6}, {Count: 2, From: day(2), Line: 2}}
	clear(r.MemberLines()) // callers get copies
	clear(r.QuorumLines())
	if !slices.Equal(r.MemberLines(), members) || !slices.Equal(r.QuorumLines(), quorums) {
		t.Errorf("got lines %+v and %+v, want %+v and %+v", r.MemberLines(), r.QuorumLines(), members, quorums)
	}
}

func TestEquivalentTextsGiveSamePeriods(t *testing.T) {
	t.Parallel()
	want := parse(t, "<1> from=(2)\n").Periods()
	for _, text := range []string{
		"\ufeff<1> from=(2)\r\n",
		"<1> from=(2)\r\r\n",
		"<1> from=(2)\r# no line is lost\r",
		"\r<1> from=(2)\n\r",
		"\t<1>\u00a0from=(2)#<2>",
		"<1> from=2000-01-02T00:00Z",
		"<1> from=2000-01-02T05:30+05:30",
		"<1> from=2000-01-01T23:59:59.001Z",
		"<1> from=(2)\n<1> from=(3) until=(3)\n<3> from=(4) until=(1)",
	} {
		if got := parse(t, text).Periods(); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: Periods = %v, want %v", text, got, want)
		}
	}
}

// invalidRosters maps invalid roster texts to a substring of the expected error.
func invalidRosters() map[string]string {
	const badChecksum = "0xF39Fd6e51aad88F6F4ce6aB8827279cffFb92266"
	return map[string]string{
		"":                        "has no addresses",
		"quorum=1\n# <1>":         "has no addresses",
		"address,name\n[]":        "has no addresses",
		"<1>\r0x12":               `line 2: "0x12"`,
		"<1>0":                    `"<1>0"`,
		"qorum=3":                 `"qorum=`,
		badChecksum:               badChecksum,
		"<1> until=":              `"until="`,
		"quorum=0":                `"quorum=0"`,
		"quorum=32":               "from 1 to 31",
		"quorum 3":                `"quorum"`,
		"quorum=1 soon":           `"quorum=1 soon"`,
		"quorum=1 quorum=2":       `"quorum=2"`,
		"<1> quorum=1":            `"<1>": a quorum must be on its own line`,
		"quorum=1 until=(2)":      "not allowed on a quorum",
		"<1>\nquorum=1 from=(2)":  "line 2: no quorum is set",
		"<1>\nquorum=1\nquorum=1": "line 3: line 2 already sets",
		"<1> # one\u2028<2>\n":    "Unix line endings",

		"<1> until 2026-12-01":           `"until" looks like a date`,
		"<1>,1 Dec":                      `"1 Dec" looks like a date`,
		"<1> until=2026-12-01 17:40 CET": "unknown time zone",
		"<1> until=2026-12-01 node1":     `if "node1" is a name`,
		"<1> until=01/02/2026":           "ambiguous",
		"<1>,<2> until=(2)":              `"until=(2)": a line with a date must have`,
		"<1> until=(2), <2>":             `"until=(2)": a line with a date must have`,
		"<1> until=2026-12-01, <2>":      "a line with a date must have",
		"<1>\nuntil=(2)":                 `line 2: "until=(2)"`,
		`<1> "Node #1" until=(2)`:        `"until=(2)" is in the comment`,
		"<1>,<2> # until=(2)":            "is in the comment",
		"<1>\n<2> # node2 until=(3)":     `line 2: "until=(3)" is in the comment`,
		"<1> # a until=2000-01-03":       "is in the comment",
		"<1>\nquorum=1 # from=(2)":       "is in the comment",
		"<1> until=(2) until=(3)":        "already has until=",
		"<1> from=(3) FROM=(2)":          "already has from=",
		"<1>\n<1> until=(2)":             "line 2: until= has no effect, because line 1",
		"<1> until=(2)\n<1> until=(3)":   "line 1: until= has no effect, because line 2",
		"<1> from=(3)\n<1> from=(2)":     "line 1: from= has no effect, because line 2",
		"/cluster/roster.txt":            "is a path, not an address: copy the file",
		"address,name,until\n<1>,a,":     `unknown column "until"`,
		"Status;Address\nok;<1>":         `"Status"`,
		"address_old\n<1>":               `"address_old"`,

		"// <1>":               `"//"`,
		"- <1>":                `"-"`,
		"-<1>":                 `"-<1>"`,
		"; <1>":                `";"`,
		"address\n; <1>":       `line 2: ";"`,
		"name,address\n;a,<1>": `line 2: ";"`,
		"name;address\n;a;<1>": `line 2: ";"`,
		"~~<1>~~":              `"~~<1>~~"`,
		"REM <1>":              `"REM"`,
		"<1>\n[former]\n<2>":   `line 2: "former"`,
		"<1> a gesperrt":       `unexpected "gesperrt" after the name "a"`,
		"<1>,a,gesperrt":       `"gesperrt"`,
		"<1>\n<2> gesperrt":    `line 2: "gesperrt" may be a note`,
		"<1> # a\n<2> weg # b": `line 2: "weg" may be a note`,
		"<1>,a,<2>":            `"a"`,
		"GP_SIGNERS=<1>,<2>":   `"GP_SIGNERS=`,
		"export OWNER = <1>":   `"OWNER=`,
	}
}

func datedLines(count int) (text string) {
	for n := range count {
		text += address(n).String() + " from=" + day(n).Format(time.RFC3339) + "\n"
	}
	return text
}

func TestParseExplainsInvalidRosters(t *testing.T) {
	t.Parallel()
	tests := invalidRosters()
	tests["<1>\n#"+strings.Repeat("-", 64<<10)] = "line 2: longer than"
	tests["<1>"+strings.Repeat("\n", 100_001)] = "more than 100000 lines"
	tests[strings.Repeat("#"+strings.Repeat("-", 60<<10)+"\n", 550)] = "32 MiB"
	tests[strings.Repeat(strings.Repeat("<1>,", 1000)+"\n", 101)] = "more than 4096 addresses"
	tests[datedLines(1001)] = "more than 1000 different dates"
	for text, want := range tests {
		_, err := roster.Parse(strings.NewReader(expand(text)), 1)
		if !strings.Contains(fmt.Sprint(err), expand(want)) {
			t.Errorf("Parse(%.80q) = %v, want an error with %s", text, err, want)
		}
	}
}

// Key files and env files are kept next to the roster, so it is easy to pass one by mistake.
func TestParseErrorsHideSecrets(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		anvilKey,
		"0x" + anvilKey,
		strings.ToUpper(anvilKey),
		anvilKey[:60],
		"<1> " + anvilKey,
		"<1>," + anvilKey,
		"<1> until=" + anvilKey,
		"quorum=" + anvilKey,
		`{"key":"` + anvilKey + `"}`,
		"GP_PRIVATEKEY=" + anvilKey,
		"POSTGRES_PASSWORD=ac0974",
		"postgres://me:ac0974@db/prices",
		"postgres://me:ac0974,x@db/prices",
		"export PASSWORD = 'x ac0974'",
		"seed ac0974 phrase",
		"\x80ac0974",
	} {
		_, err := roster.Parse(strings.NewReader(expand(text)), 1)
		if err == nil || strings.Contains(strings.ToLower(err.Error()), "ac0974") {
			t.Errorf("Parse(%q) = %v, want an error without the secret", text, err)
		}
	}
}

func TestCheckRejectsUnreachableQuorumAndExcessSize(t *testing.T) {
	t.Parallel()
	members := func(count int) (text string) {
		for n := range count {
			text += address(n).String() + "\n"
		}
		return text
	}
	const valid = "<nil>"
	for text, want := range map[string]string{
		"<1> from=(2)":                     valid,
		"<1>\nquorum=2\nquorum=1 from=(2)": valid,
		"<1>\nquorum=2":                    `currently.*quorum\D*2\b.*\b1 member\b`,
		"<1> from=(3)":                     "currently",
		"<1> until=(3)":                    `from (3).*quorum\D*1\b.*\b0 members`,
		"<1> until=(3)\n<2> from=(4)":      "from (3)",
		"<1>\nquorum=1\nquorum=2 from=(4)": "from (4)",
		"<1> # gets an until= on (3)":      valid,
		members(1024):                      valid,
		members(1025):                      "1025 .*members",
		datedLines(1000):                   valid,
		strings.Repeat("<1>\n", 4096):      valid,
	} {
		err := parse(t, text).Check(day(2))
		if !regexp.MustCompile(expand(want)).MatchString(fmt.Sprint(err)) {
			t.Errorf("%.80q: Check = %v, want a match for %s", text, err, want)
		}
	}
}

// FuzzParse checks that a parsed roster agrees with the model and with its normalized form, and that no error leaks a
// key.
func FuzzParse(f *testing.F) {
	for text := range invalidRosters() {
		f.Add(expand(text))
	}
	f.Add(expand("quorum=1\nquorum=2 from=(2)\n<1> until=(3) # one\n<2> from=(2)\n<1> from=(4)\n"))
	f.Add(expand("<1> from=0000-01-01T00:00Z until=9999-12-31T23:59:59.9-23:00\n"))
	f.Add(expand("<1> " + anvilKey))
	f.Add(expand("Acme :;<1>"))
	key := regexp.MustCompile(`[0-9a-fA-F]{64}`)
	f.Fuzz(func(t *testing.T, text string) {
		r, err := roster.Parse(strings.NewReader(text), 1)
		if err != nil {
			if key.MatchString(err.Error()) {
				t.Fatalf("the error contains what may be a private key: %v", err)
			}
			return
		}
		if plain, _ := roster.Normalize(strings.NewReader(text)); !strings.Contains(plain, "=-0001") {
			wantSameRoster(t, plain, r)
		}
		m := model{members: r.MemberLines(), quorums: r.QuorumLines()}
		dates := []time.Time{day(1)}
		for _, line := range m.members {
			dates = append(dates, line.From, line.Until)
		}
		for _, line := range m.quorums {
			dates = append(dates, line.From)
		}
		for _, date := range dates {
			if date.Unix() > 0 { // rounds start after 1970
				m.compareAround(t, r, date)
			}
		}
	})
}
