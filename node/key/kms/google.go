package kms

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
)

const (
	googleKeyFix         = "use an enabled key version with the algorithm EC_SIGN_SECP256K1_SHA256"
	googleCredentialsFix = "attach a service account, or check GOOGLE_APPLICATION_CREDENTIALS"
)

var googleKeyName = regexp.MustCompile(
	`^projects/[\w.:-]+/locations/[\w-]+/keyRings/[\w-]+/cryptoKeys/[\w-]+/cryptoKeyVersions/\d+$`)

type googleKey struct {
	url     string
	client  *http.Client
	tokens  oauth2.TokenSource
	account struct {
		QuotaProject string `json:"quota_project_id"` // a person's credentials need one
	}
}

// googleResponse holds the fields of PublicKey, AsymmetricSignResponse and an error.
type googleResponse struct {
	Algorithm, PEM       string
	PEMCRC32C            uint32 `json:"pemCrc32c,string"`
	Signature            []byte
	SignatureCRC32C      uint32 `json:"signatureCrc32c,string"`
	VerifiedDigestCRC32C bool
	Error                struct{ Message string }
}

func openGoogle(ctx context.Context, name string) (Backend, error) {
	if !googleKeyName.MatchString(name) {
		return nil, fmt.Errorf("invalid Google Cloud KMS key %q: "+
			"use projects/P/locations/L/keyRings/R/cryptoKeys/K/cryptoKeyVersions/N", name)
	}
	if strings.Contains(os.Getenv("GOOGLE_APPLICATION_CREDENTIALS"), "{") { // the library's error would quote it
		return nil, errors.New("set GOOGLE_APPLICATION_CREDENTIALS to the path of the credentials file, not to its content")
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: httpTimeout, IdleConnTimeout: 90 * time.Second,
	}
	setUpTransport(transport)
	endpoint := cmp.Or(os.Getenv("CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDKMS"), "https://cloudkms.googleapis.com")
	k := &googleKey{
		url:    strings.TrimSuffix(endpoint, "/") + "/v1/" + name,
		client: &http.Client{Transport: transport, Timeout: httpTimeout},
	}
	// The token source keeps this context for all its requests.
	lasting := context.WithValue(context.WithoutCancel(ctx), oauth2.HTTPClient, k.client)
	credentials, err := google.FindDefaultCredentials(lasting, "https://www.googleapis.com/auth/cloud-platform")
	if err != nil {
		return nil, failure("find Google Cloud credentials", err, googleCredentialsFix)
	}
	k.tokens = credentials.TokenSource
	_ = json.Unmarshal(credentials.JSON, &k.account) // an attached service account has no file
	return k, nil
}

func (k *googleKey) PublicKey(ctx context.Context) ([]byte, error) {
	const action = "get the public key from Google Cloud KMS"
	out, fix, err := k.call(ctx, http.MethodGet, "/publicKey", nil)
	switch {
	case err != nil:
		return nil, failure(action, err, fix)
	case out.PEMCRC32C != checksum([]byte(out.PEM)):
		return nil, errors.New(action + ": the CRC32C checksum doesn't match")
	case out.Algorithm != "EC_SIGN_SECP256K1_SHA256":
		return nil, fmt.Errorf("the Google Cloud KMS key has the algorithm %.40q: %s", out.Algorithm, googleKeyFix)
	}
	return []byte(out.PEM), nil
}

func (k *googleKey) Sign(ctx context.Context, digest [32]byte) ([]byte, error) {
	const action = "sign with Google Cloud KMS"
	body := fmt.Appendf(nil, `{"digest":{"sha256":"%s"},"digestCrc32c":"%d"}`,
		base64.StdEncoding.EncodeToString(digest[:]), checksum(digest[:]))
	out, fix, err := k.call(ctx, http.MethodPost, ":asymmetricSign", body)
	if err != nil {
		return nil, failure(action, err, fix)
	}
	if !out.VerifiedDigestCRC32C || out.SignatureCRC32C != checksum(out.Signature) {
		return nil, errors.New(action + ": the CRC32C checksum doesn't match")
	}
	return out.Signature, nil
}

// call sends a request for the key. With an error, it returns the likely fix if there is one.
func (k *googleKey) call(ctx context.Context, method, path string, body []byte) (out googleResponse, fix string, err error) {
	token, err := k.tokens.Token()
	if err != nil {
		return out, googleCredentialsFix, fmt.Errorf("get an access token: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, method, k.url+path, bytes.NewReader(body))
	if err != nil {
		return out, "", err
	}
	token.SetAuthHeader(request)
	if project := k.account.QuotaProject; project != "" {
		request.Header.Set("X-Goog-User-Project", project)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header["Idempotency-Key"] = nil // lets net/http retry if the server has just closed an idle connection
	response, err := k.client.Do(request)
	if err != nil {
		return out, "", err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(http.MaxBytesReader(nil, response.Body, maxOutput)); err == nil {
		err = json.Unmarshal(body, &out)
	}
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("HTTP %d: %s", response.StatusCode, cmp.Or(out.Error.Message, http.StatusText(response.StatusCode)))
	}
	return out, map[int]string{
		http.StatusBadRequest:   googleKeyFix,
		http.StatusUnauthorized: googleCredentialsFix,
		http.StatusForbidden:    "grant roles/cloudkms.signer and roles/cloudkms.publicKeyViewer on the key",
		http.StatusNotFound:     "check the key's name",
	}[response.StatusCode], err
}

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }
