package signing

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/google/uuid"

	"github.com/gossip-price/gossip-price/global"
)

// keystoreField identifies a keystore, even a truncated one. Some wallets capitalize the field.
var keystoreField = regexp.MustCompile(`(?i)"crypto"\s*:`)

// readPassword returns the first line of a file without its line ending, as geth does.
func readPassword(ctx context.Context, path string) (string, error) {
	content, err := readSecret(ctx, path)
	if err != nil {
		return "", fmt.Errorf("read password file %s: %w", path, err)
	}
	line, _, _ := strings.Cut(string(content), "\n")
	if line = strings.TrimRight(line, "\r"); line == "" {
		return "", fmt.Errorf("read password file %s: the first line is empty; write the password there", path)
	}
	return line, nil
}

// encryptKey returns a V3 keystore with geth's standard scrypt parameters.
func encryptKey(k Key, password string) ([]byte, error) {
	plain := &keystore.Key{Id: uuid.New(), Address: common.Address(k.address), PrivateKey: k.secret}
	defer debug.FreeOSMemory() // see decryptKey
	return keystore.EncryptKey(plain, password, keystore.StandardScryptN, keystore.StandardScryptP)
}

// decryptKey decrypts a V3 keystore.
func decryptKey(text, password string) (k Key, err error) {
	damaged := fmt.Errorf("%w: the keystore is damaged; restore it from a backup", global.ErrMalformed)
	var file struct {
		Version json.Number         `json:"version"`
		Address string              `json:"address"`
		Crypto  keystore.CryptoJSON `json:"crypto"`
	}
	switch err := json.Unmarshal([]byte(text), &file); {
	case file.Version != "" && file.Version != "3": // other versions may not fit the struct
		return Key{}, fmt.Errorf("%w: keystore version %.8s is not supported; export the key as a V3 keystore",
			global.ErrMalformed, file.Version)
	case err != nil:
		return Key{}, damaged
	case isTooCostly(file.Crypto.KDFParams):
		return Key{}, fmt.Errorf("%w: the keystore's kdfparams need too much memory or time; "+
			"encrypt the key with geth's standard parameters", global.ErrMalformed)
	}
	defer func() {
		if recover() != nil { // go-ethereum panics on a missing or mistyped parameter
			k, err = Key{}, damaged
		}
		// Otherwise scrypt's 256 MiB would stay resident, and would double the heap size at which the next
		// garbage collection starts.
		debug.FreeOSMemory()
	}()
	plain, err := keystore.DecryptDataV3(file.Crypto, password)
	if errors.Is(err, keystore.ErrDecrypt) {
		return Key{}, errors.New("wrong password; check the first line of the password file, including spaces")
	}
	if err != nil {
		return Key{}, fmt.Errorf("%w: decrypt keystore: %w", global.ErrMalformed, err)
	}
	secret, err := crypto.ToECDSA(plain)
	if err != nil {
		return Key{}, damaged
	}
	// The MAC doesn't cover the IV, so a damaged IV yields a different key instead of an error.
	if k = newKey(secret); common.IsHexAddress(file.Address) && Address(common.HexToAddress(file.Address)) != k.address {
		return Key{}, damaged
	}
	return k, nil
}

// isTooCostly reports whether deriving the key would take more memory than geth's standard parameters (256
// MiB), or more than about 16 times as long.
func isTooCostly(params map[string]any) bool {
	get := func(name string) float64 {
		value, _ := params[name].(float64)
		return value
	}
	return 128*get("n")*get("r") > 256<<20 || get("r") > 16 || get("p") > 16 || get("c") > 1e7 || get("dklen") > 64
}
