package main

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
)

// The output must be the encoded call of update for the requested prices, whether they come from a node or stdin.
func TestCalldataEncodesTheRequestedPrices(t *testing.T) {
	t.Parallel()
	rows, _ := signedRows(t, "acme", 3) // BTC-USD and ETH-USD of 18:30, 18:31 and 18:32
	var lines bytes.Buffer
	for i := range rows {
		if err := json.NewEncoder(&lines).Encode(&rows[i]); err != nil {
			t.Fatal(err)
		}
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		var response struct {
			Proof consensus.Row `json:"proof"`
		}
		for _, row := range rows { // the newest comes last
			at := r.FormValue("at")
			if string(row.Pair) == r.FormValue("pair") && (at == "" || strconv.FormatInt(row.RoundTime.Unix(), 10) <= at) {
				response.Proof = row
			}
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	defer node.Close()
	call := func(rows ...consensus.Row) string {
		report, err := contracts.NewReport(rows)
		if err != nil {
			t.Fatal(err)
		}
		data, err := report.Calldata()
		if err != nil {
			t.Fatal(err)
		}
		return "0x" + hex.EncodeToString(data) + "\n"
	}
	for args, want := range map[string]string{
		"latest":                               call(rows[5]),
		"latest --pairs ETH-USD,BTC-USD":       call(rows[4], rows[5]),
		"2026-11-27T18:31:00Z --pairs BTC-USD": call(rows[2]),
		"1795804260":                           call(rows[3]),
	} {
		command := append([]string{"calldata", "--url", node.URL}, strings.Fields(args)...)
		if got := expect(t, 0, "", "", "", command...); got != want {
			t.Errorf("calldata %s from a node = %s, want %s", args, got, want)
		}
	}
	if got, want := expect(t, 0, "", "", lines.String(), "calldata", "-"),
		call(rows[:2]...)+call(rows[2:4]...)+call(rows[4:]...); got != want {
		t.Errorf("calldata from stdin = %s, want %s", got, want)
	}
	expect(t, 0, `"prices":[{"pair":"ETH-USD","price":"3002500000000000000000"}]`, "", "",
		"calldata", "latest", "--json", "--url", node.URL)
	expect(t, exitFailure, "", "no ETH-USD price for round 1795804261", "", "calldata", "1795804261", "--url", node.URL)
	expect(t, exitFailure, "", "line 1", "{}", "calldata", "-")
	expect(t, exitFailure, "", "no prices", "\n", "calldata", "-")
	expect(t, exitUsage, "", `expected "latest", "-" or a round`, "", "calldata", "0x12")
}

func TestCalldataDropsSignersUnknownToTheContract(t *testing.T) {
	t.Parallel()
	rows, members := rowsWithQuorums(t, 4)
	all := jsonOf(t, rows)
	rows[0].SignData = rows[0].SignData[1:]
	want := expect(t, 0, "0x", "", jsonOf(t, rows), "calldata", "-")
	known := strings.Fields(members)[1:]
	absent := "0x" + strings.Repeat("1", 40)
	lists := []string{absent + "," + strings.Join(known, ","), "[" + strings.Join(known, ", ") + "]"}
	for _, list := range lists {
		expect(t, 0, want, "", all, "calldata", "-", "--contract-signers", list)
	}
	tooFew := absent + "," + known[0]
	expect(t, exitFailure, "", "1 of the contract's 2", all, "calldata", "-", "--contract-signers", tooFew)
	for list, fault := range map[string]string{
		"":                      "is empty",
		"roster.txt":            `"roster.txt" is malformed`,
		strings.Repeat("1", 64): `"(hidden`,
	} {
		expect(t, exitUsage, "", fault, all, "calldata", "-", "--contract-signers", list)
	}
}

// Calldata for a row that another program has altered would produce a transaction that reverts.
func TestCalldataRejectsAlteredRows(t *testing.T) {
	t.Parallel()
	rows, _ := signedRows(t, "acme", 1)
	row := jsonOf(t, rows[0])
	change := func(from, to string) string { return strings.Replace(row, from, to, 1) }
	want := expect(t, 0, "0x", "", row, "calldata", "-")
	expect(t, 0, want, "", change(`"3000.5"`, "3.0005e3"), "calldata", "-")
	expect(t, 0, want, "", change(`"network":"acme",`, ""), "calldata", "-")
	expect(t, exitFailure, "", "rounded the price", change(`"3000.5"`, "3001"), "calldata", "-")
	expect(t, exitFailure, "", "missing observed_time", change("observed_time", "seen"), "calldata", "-")
}
