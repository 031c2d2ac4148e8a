package kms_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/node/key/kms"
	"github.com/gossip-price/gossip-price/test/kmstest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open cancels Open's context at once, because a backend must not keep it.
func open(t *testing.T, location string) kms.Backend {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	scheme, target, _ := strings.Cut(location, "://")
	backend, err := kms.Open(ctx, scheme, target)
	must(t, err)
	return backend
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// wantError checks that err is one short line that contains all the parts.
func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("got no error, want one with %q", parts)
	}
	text := err.Error()
	t.Log(text)
	if len(text) > 900 || strings.ContainsAny(text, "\r\n\x1b") || strings.Contains(text, "SECRET-VALUE") {
		t.Errorf("got %q, want one short line without secrets", text)
	}
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("got %q, want it to contain %q", text, part)
		}
	}
}

func wantTimeout(t *testing.T, backend kms.Backend) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	began := time.Now()
	_, err := backend.Sign(ctx, [32]byte{})
	if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took > 3*time.Second {
		t.Errorf("Sign returned %v after %v, want the deadline's error after 200ms", err, took)
	}
}

// checkSigns verifies concurrent signatures against the backend's public key.
func checkSigns(t *testing.T, backend kms.Backend) {
	t.Helper()
	der, err := backend.PublicKey(t.Context())
	must(t, err)
	if block, _ := pem.Decode(der); block != nil {
		der = block.Bytes
	}
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Point     asn1.BitString
	}
	_, err = asn1.Unmarshal(der, &info)
	must(t, err)
	public, err := crypto.UnmarshalPubkey(info.Point.Bytes)
	must(t, err)
	var signers sync.WaitGroup
	for i := range byte(24) {
		signers.Go(func() {
			digest := [32]byte{i, '\n', 0xff}
			sig, err := backend.Sign(t.Context(), digest)
			valid := ecdsa.VerifyASN1(public, digest[:], sig) ||
				len(sig) == 64 && ecdsa.Verify(public, digest[:], new(big.Int).SetBytes(sig[:32]), new(big.Int).SetBytes(sig[32:]))
			if err != nil || !valid {
				t.Errorf("Sign(%x) = %x, %v, want a valid signature", digest, sig, err)
			}
		})
	}
	signers.Wait()
}

// checkKey uses a key while its service is healthy, slow, hanging and healthy again.
func checkKey(t *testing.T, key *kmstest.Key) {
	key.Setenv(t)
	backend := open(t, key.Location)
	checkSigns(t, backend)

	const delay = 150 * time.Millisecond
	key.SetDelay(delay)
	began := time.Now()
	_, err := backend.Sign(t.Context(), [32]byte{1})
	if took := time.Since(began); err != nil || took < delay {
		t.Errorf("Sign returned %v after %v, want a signature after %v", err, took, delay)
	}
	key.SetDelay(time.Hour)
	wantTimeout(t, backend)
	key.SetDelay(0)
	checkSigns(t, backend)
}

func TestOpenRejectsInvalidLocations(t *testing.T) {
	t.Parallel()
	const key = "projects/p/locations/l/keyRings/r/cryptoKeys/k"
	for _, c := range [][3]string{
		{"vault", "key", "use awskms://, gcpkms:// or command://"},
		{"awskms", "", "use an alias, a key ID or an ARN"},
		{"awskms", "arn:aws:kms", "use an alias, a key ID or an ARN"},
		{"gcpkms", key, "cryptoKeyVersions/N"},
		{"gcpkms", key + "/cryptoKeyVersions/1?alt=proto", "cryptoKeyVersions/N"},
		{"command", "", "name an executable file"},
		{"command", t.TempDir(), "name an executable file"},
		{"command", "/no/such/program --flag", "without arguments"},
	} {
		_, err := kms.Open(t.Context(), c[0], c[1])
		wantError(t, err, c[2])
	}
}

// The address is checked first, so the test opens no connection to it.
func TestCredentialsAreNotSentInPlainTextToAPublicAddress(t *testing.T) { //nolint:paralleltest // it sets the environment
	for variable, key := range map[string]*kmstest.Key{
		"AWS_ENDPOINT_URL_KMS": kmstest.AWS(t), "CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDKMS": kmstest.Google(t),
	} {
		key.Setenv(t)
		t.Setenv(variable, "http://192.0.2.7")
		_, err := open(t, key.Location).PublicKey(t.Context())
		wantError(t, err, "plain text", "PLAINTEXT_HOSTS")
	}
}
