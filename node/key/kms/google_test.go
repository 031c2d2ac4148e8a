package kms_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"cloud.google.com/go/kms/apiv1/kmspb"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/node/key/kms"
	"github.com/gossip-price/gossip-price/test/kmstest"
)

//nolint:paralleltest // sets environment variables
func TestGoogleSignsAndRecovers(t *testing.T) { checkKey(t, kmstest.Google(t)) }

func edit[T proto.Message](change func(T)) func(proto.Message) {
	return func(message proto.Message) {
		if m, ok := message.(T); ok {
			change(m)
		}
	}
}

//nolint:paralleltest // sets environment variables
func TestGoogleRejectsInvalidResponses(t *testing.T) {
	for _, c := range []struct {
		edit func(proto.Message)
		want string
	}{
		{edit(func(m *kmspb.PublicKey) { m.Pem += "x" }), "CRC32C"},
		{edit(func(m *kmspb.PublicKey) { m.Algorithm = kmspb.CryptoKeyVersion_EC_SIGN_P256_SHA256 }), "SECP256K1"},
		{edit(func(m *kmspb.AsymmetricSignResponse) { m.Signature[9]++ }), "CRC32C"},
		{edit(func(m *kmspb.AsymmetricSignResponse) { m.VerifiedDigestCrc32C = false }), "CRC32C"},
		{edit(func(m *kmspb.AsymmetricSignResponse) { m.Signature = make([]byte, 1<<20) }), "too large"},
	} {
		key := kmstest.Google(t, c.edit)
		key.Setenv(t)
		backend := open(t, key.Location)
		_, err := backend.PublicKey(t.Context())
		if err == nil {
			_, err = backend.Sign(t.Context(), [32]byte{1})
		}
		wantError(t, err, "Google Cloud KMS", c.want)
	}
}

func TestGoogleExplainsRejections(t *testing.T) {
	key := kmstest.Google(t)
	key.Setenv(t)
	_, err := open(t, key.Location+"0").PublicKey(t.Context())
	wantError(t, err, "not found", "check the key's name")

	for _, c := range []struct {
		status     int
		body, want string
	}{
		{403, `{"error":{"message":"Permission\ndenied"}}`, "Permission denied; grant roles/cloudkms.signer"},
		{401, `{"error":{"message":"Expired"}}`, "GOOGLE_APPLICATION_CREDENTIALS"},
		{400, `{"error":{"message":"DISABLED"}}`, "use an enabled key version"},
		{502, "<html>", "HTTP 502: Bad Gateway"},
		{200, "<html>", "invalid character"},
	} {
		t.Setenv("CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDKMS", serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		_, err := open(t, key.Location).Sign(t.Context(), [32]byte{})
		wantError(t, err, "sign with Google Cloud KMS", c.want)
	}

	// The library doesn't fall back to the metadata server while the variable is set.
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", filepath.Join(t.TempDir(), "missing.json"))
	_, err = kms.Open(t.Context(), "gcpkms", strings.TrimPrefix(key.Location, "gcpkms://"))
	wantError(t, err, "missing.json", "attach a service account")
}

// The token endpoint first rejects the account, and then works.
func TestGoogleSurvivesTokenFailures(t *testing.T) {
	key := kmstest.Google(t)
	key.Setenv(t)
	var requests atomic.Int32
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", kmstest.ServiceAccount(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
			return
		}
		http.Redirect(w, r, key.URL+"/token", http.StatusTemporaryRedirect)
	})))
	backend := open(t, key.Location)
	_, err := backend.Sign(t.Context(), [32]byte{})
	wantError(t, err, "get an access token", "invalid_grant", "GOOGLE_APPLICATION_CREDENTIALS")
	checkSigns(t, backend)
	checkSigns(t, backend)
	if got := requests.Load(); got != 2 {
		t.Errorf("got %d token requests, want 2", got)
	}
}

func TestGoogleReadsUserCredentialsFromFileOnly(t *testing.T) {
	key := kmstest.Google(t)
	key.Setenv(t)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/token" {
			fmt.Fprint(w, `{"access_token":"token"}`)
			return
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, `{"error":{"message":"billed to %s"}}`, r.Header.Get("X-Goog-User-Project"))
	})
	credentials := `{"type":"authorized_user","refresh_token":"SECRET-VALUE","quota_project_id":"acme","token_uri":"` + url + `/token"}`
	t.Setenv("CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDKMS", url)
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", credentials)
	_, err := kms.Open(t.Context(), "gcpkms", strings.TrimPrefix(key.Location, "gcpkms://"))
	wantError(t, err, "not to its content")

	path := filepath.Join(t.TempDir(), "credentials.json")
	must(t, os.WriteFile(path, []byte(credentials), 0o600))
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", path)
	_, err = open(t, key.Location).PublicKey(t.Context())
	wantError(t, err, "billed to acme")
}
