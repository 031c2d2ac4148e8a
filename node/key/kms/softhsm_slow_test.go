//go:build slow

package kms_test

import (
	"os"
	"testing"

	"github.com/gossip-price/gossip-price/test/kmstest"
)

//nolint:paralleltest // sets environment variables
func TestSoftHSMSignsAndRecovers(t *testing.T) { checkKey(t, kmstest.SoftHSM(t)) }

func TestPKCS11WrapperExplainsMistakes(t *testing.T) {
	t.Setenv("STATE_DIRECTORY", t.TempDir())
	key := kmstest.SoftHSM(t)
	for _, c := range [][3]string{
		{"PKCS11_MODULE", "", "PKCS11_MODULE: set it to"},
		{"PKCS11_TOKEN", "other", "exactly one token"},
		{"PKCS11_KEY_ID", "02", "key not found"},
		{"PKCS11_PIN_FILE", "/no/such/pin", "/no/such/pin"},
	} {
		key.Setenv(t)
		t.Setenv(c[0], c[1])
		_, err := open(t, key.Location).Sign(t.Context(), [32]byte{})
		wantError(t, err, c[2])
	}
	key.Setenv(t)
	for pin, want := range map[string]string{"SECRET-VALUE": "CKR_PIN_INCORRECT", "\r\n": "must contain the PIN", "\xff\xfe1\x002\x00": "must contain the PIN"} {
		must(t, os.WriteFile(os.Getenv("PKCS11_PIN_FILE"), []byte(pin), 0o600))
		_, err := open(t, key.Location).Sign(t.Context(), [32]byte{})
		wantError(t, err, want)
	}
}

func TestPKCS11WrapperTriesAWrongPINOnce(t *testing.T) {
	key := kmstest.SoftHSM(t)
	key.Setenv(t)
	t.Setenv("STATE_DIRECTORY", t.TempDir())
	sign := func() error {
		_, err := open(t, key.Location).Sign(t.Context(), [32]byte{})
		return err
	}
	file := os.Getenv("PKCS11_PIN_FILE")
	pin, err := os.ReadFile(file)
	must(t, err)
	for _, want := range []string{"CKR_PIN_INCORRECT", "has rejected the PIN"} {
		must(t, os.WriteFile(file, []byte("999999"), 0o600)) // an agent may rewrite the file at every start
		wantError(t, sign(), want)
	}
	must(t, os.WriteFile(file, pin, 0o600))
	must(t, sign())

	t.Setenv("PKCS11_TOKEN", os.Getenv("PKCS11_TOKEN")[:2]) // the token that is present merely has a similar label
	wantError(t, sign(), "exactly one token")
}
