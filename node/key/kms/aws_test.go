package kms_test

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/gossip-price/gossip-price/node/key/kms"
	"github.com/gossip-price/gossip-price/test/kmstest"
)

//nolint:paralleltest // sets environment variables
func TestAWSSignsAndRecovers(t *testing.T) {
	first, second := kmstest.AWS(t), kmstest.AWS(t)
	checkKey(t, first)
	first.SetDelay(1 << 60) // must affect neither the other key nor the cleanup
	checkKey(t, second)
}

func TestAWSAcceptsAliasesKeyIDsAndARNs(t *testing.T) {
	const uuid, mrk = "1234abcd-12ab-34cd-56ef-1234567890ab", "mrk-1234abcd12ab34cd56ef1234567890ab"
	const arn = "arn:aws:kms:ap-south-1:111122223333:alias/node"
	kmstest.AWS(t).Setenv(t)
	t.Setenv("AWS_ENDPOINT_URL_KMS", serve(t, func(w http.ResponseWriter, r *http.Request) {
		var in awskms.SignInput
		_ = json.NewDecoder(r.Body).Decode(&in)
		region := strings.Split(r.Header.Get("Authorization"), "/")[2]
		_ = json.NewEncoder(w).Encode(map[string][]byte{"Signature": []byte(*in.KeyId + " " + region)})
	}))
	for target, want := range map[string]string{
		"node": "alias/node eu-west-2", "alias/node": "alias/node eu-west-2", "mrk-node": "alias/mrk-node eu-west-2",
		"/alias/node": "alias/node eu-west-2", uuid: uuid + " eu-west-2", mrk: mrk + " eu-west-2", arn: arn + " ap-south-1",
	} {
		if got, err := open(t, "awskms://"+target).Sign(t.Context(), [32]byte{}); err != nil || string(got) != want {
			t.Errorf("%s: requested key and region %q, %v, want %q", target, got, err, want)
		}
	}
}

//nolint:paralleltest // sets environment variables
func TestAWSExplainsUnusableKeys(t *testing.T) {
	key := kmstest.AWS(t)
	key.Setenv(t)
	client := kmstest.AWSClient(key)
	create := func(spec types.KeySpec, usage types.KeyUsageType) string {
		out, err := client.CreateKey(t.Context(), &awskms.CreateKeyInput{KeySpec: spec, KeyUsage: usage})
		must(t, err)
		return *out.KeyMetadata.Arn
	}
	disabled := create(types.KeySpecEccSecgP256k1, types.KeyUsageTypeSignVerify)
	_, err := client.DisableKey(t.Context(), &awskms.DisableKeyInput{KeyId: &disabled})
	must(t, err)
	for target, want := range map[string]string{
		"missing": "check the key's name",
		disabled:  "enable the key",
		create(types.KeySpecEccNistP256, types.KeyUsageTypeSignVerify):          "key spec ECC_SECG_P256K1",
		create(types.KeySpecSymmetricDefault, types.KeyUsageTypeEncryptDecrypt): "key spec ECC_SECG_P256K1",
	} {
		_, err := open(t, "awskms://"+target).PublicKey(t.Context())
		wantError(t, err, "AWS KMS", want)
	}
}

//nolint:paralleltest // sets environment variables
func TestAWSExplainsRejections(t *testing.T) {
	key := kmstest.AWS(t)
	key.Setenv(t)
	for _, c := range [][3]string{
		{"AccessDeniedException", "not authorized", "not authorized; allow kms:GetPublicKey and kms:Sign"},
		{"InvalidSignatureException", "No match.\n\nThe Canonical String\nx-amz-security-token:SECRET-VALUE", "AWS_PROFILE"},
		{"ThrottlingException", strings.Repeat("Rate exceeded\n", 500), "Rate exceeded"},
		{"AccessDeniedException", strings.Repeat("x", 1<<20), "too large"},
	} {
		t.Setenv("AWS_ENDPOINT_URL_KMS", serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"__type":%q,"message":%q}`, c[0], c[1])
		}))
		_, err := open(t, key.Location).Sign(t.Context(), [32]byte{})
		wantError(t, err, "sign with AWS KMS", c[2])
	}
}

// The SDK contacts no metadata server here, because kmstest sets AWS_EC2_METADATA_DISABLED.
func TestAWSExplainsMissingConfiguration(t *testing.T) {
	key := kmstest.AWS(t)
	key.Setenv(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	_, err := open(t, key.Location).PublicKey(t.Context())
	wantError(t, err, "attach an IAM role")

	config := filepath.Join(t.TempDir(), "config")
	must(t, os.WriteFile(config, []byte("[default]\ncredential_process = echo SECRET-VALUE\n"), 0o600))
	t.Setenv("AWS_CONFIG_FILE", config)
	_, err = open(t, key.Location).PublicKey(t.Context())
	wantError(t, err, "credential_process")

	t.Setenv("AWS_REGION", "")
	_, err = kms.Open(t.Context(), "awskms", "node")
	wantError(t, err, "set AWS_REGION")
}

// The server offers HTTP/2, and its first connection goes silent after one response.
func TestAWSAbandonsADeadConnection(t *testing.T) {
	key := kmstest.AWS(t)
	key.Setenv(t)
	var dead atomic.Value
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.ProtoMajor != 1 {
			t.Errorf("the request used %s, want HTTP/1", r.Proto)
		}
		if !dead.CompareAndSwap(nil, r.RemoteAddr) && dead.Load() == r.RemoteAddr {
			<-r.Context().Done()
			panic(http.ErrAbortHandler) // a response could still reach the client while it closes the connection
		}
		fmt.Fprint(w, `{"Signature":"AA=="}`)
	}))
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	t.Setenv("AWS_CA_BUNDLE", bundle)
	t.Setenv("AWS_ENDPOINT_URL_KMS", server.URL)

	backend := open(t, key.Location)
	_, err := backend.Sign(t.Context(), [32]byte{})
	must(t, err)
	wantTimeout(t, backend)
	_, err = backend.Sign(t.Context(), [32]byte{})
	must(t, err)
}

func TestAWSRereadsExpiredCredentials(t *testing.T) {
	kmstest.AWS(t).Setenv(t)
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_ENDPOINT_URL_KMS", serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "SECOND") {
			http.Error(w, `{"__type": "ExpiredTokenException"}`, http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, "{}")
	}))
	issue := func(id string) {
		must(t, os.WriteFile(file, []byte("[default]\naws_secret_access_key=x\naws_access_key_id="+id), 0o600))
	}
	issue("FIRST")
	key := open(t, "awskms://node")
	_, err := key.Sign(t.Context(), [32]byte{})
	wantError(t, err, "renew the credentials")
	issue("SECOND")
	_, err = key.Sign(t.Context(), [32]byte{})
	must(t, err)
}
