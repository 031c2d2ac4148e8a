package key

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"

	ethcrypto "github.com/ethereum/go-ethereum/crypto"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// parsePublicKey accepts a SubjectPublicKeyInfo in PEM or DER, or a SEC 1 point. crypto/x509 doesn't know
// secp256k1.
func parsePublicKey(encoded []byte) (crypto.PubKey, error) {
	if block, _ := pem.Decode(encoded); block != nil {
		encoded = block.Bytes
	}
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Point     asn1.BitString
	}
	if _, err := asn1.Unmarshal(encoded, &info); err == nil {
		encoded = info.Point.Bytes
	}
	public, err := crypto.UnmarshalSecp256k1PublicKey(encoded)
	if err != nil {
		return nil, errors.New("read public key: want a key on the curve secp256k1, in PEM or DER")
	}
	return public, nil
}

// ecdsaSignature is the ASN.1 structure of a signature.
type ecdsaSignature struct{ R, S *big.Int }

// parseSignature converts a signature in DER or r || s form to the only form that signing.Verify accepts. It
// fails unless the result is valid, because peers penalize invalid signatures.
func parseSignature(encoded []byte, d signing.Digest, signer signing.Address) (signing.Signature, error) {
	var parsed ecdsaSignature
	if _, err := asn1.Unmarshal(encoded, &parsed); err != nil {
		if len(encoded) != 64 {
			return signing.Signature{}, fmt.Errorf("read signature: got %d bytes, want binary DER or r || s", len(encoded))
		}
		parsed = ecdsaSignature{new(big.Int).SetBytes(encoded[:32]), new(big.Int).SetBytes(encoded[32:])}
	}
	if ethcrypto.ValidateSignatureValues(0, parsed.R, parsed.S, false) {
		if negated := new(big.Int).Sub(ethcrypto.S256().Params().N, parsed.S); negated.Cmp(parsed.S) < 0 {
			parsed.S = negated
		}
		var signature signing.Signature
		parsed.R.FillBytes(signature[:32])
		parsed.S.FillBytes(signature[32:64])
		for _, signature[64] = range []byte{27, 28} {
			if signing.Verify(d, signer, signature) == nil {
				return signature, nil
			}
		}
	}
	return signing.Signature{}, fmt.Errorf("the signer's signature is not valid for %s; check that the key "+
		"hasn't been replaced, and that the signer doesn't hash the digest again", signer)
}

func encodeDER(s signing.Signature) ([]byte, error) {
	return asn1.Marshal(ecdsaSignature{new(big.Int).SetBytes(s[:32]), new(big.Int).SetBytes(s[32:64])})
}
