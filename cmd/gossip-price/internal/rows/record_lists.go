package rows

import (
	"encoding/json"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// parseSignData refuses "any other name inside `sign_data`".
func parseSignData(text string) (signData []consensus.Attestation, err error) {
	text = listAsJSON(text)
	if err := json.Unmarshal([]byte(text), &signData); err != nil {
		return nil, err
	}
	if hasUsualNames(text, len(signData)) {
		return signData, nil // the strict reader is several times slower
	}
	var strict consensus.Row
	err = strict.UnmarshalJSON([]byte(`{"sign_data":` + text + `}`))
	return strict.SignData, err
}

// hasUsualNames reports whether a list has a signer and a signature for each item, and no other name.
func hasUsualNames(text string, items int) bool {
	return strings.Count(text, `"signer":`) == items &&
		strings.Count(text, `"signature":`) == items &&
		strings.Count(text, ":") == 2*items &&
		!strings.Contains(text, `\`)
}

func parseProof(text string) (proof []signing.Digest, err error) {
	err = json.Unmarshal([]byte(listAsJSON(text)), &proof)
	return proof, err
}

// listAsJSON rewrites ['0x12'] of Python and [0x12] of DuckDB.
func listAsJSON(text string) string {
	if strings.Contains(text, `"`) {
		return text
	}
	var quoted strings.Builder
	wasInWord := false
	for _, c := range text {
		inWord := !strings.ContainsRune("[]{}:,' \n", c)
		if inWord != wasInWord {
			quoted.WriteByte('"')
		}
		if c != '\'' {
			quoted.WriteRune(c)
		}
		wasInWord = inWord
	}
	return quoted.String()
}
