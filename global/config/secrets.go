package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kelseyhightower/envconfig"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// FileSuffix is appended to the name of a secret setting to form the variable that names a file containing
// the secret.
const FileSuffix = "_FILE"

// lookUp returns an environment variable that is not in a table.
func lookUp(name string) *variable {
	v := &variable{name: name}
	v.set(os.Getenv(name))
	return v
}

// aliasKeyFile treats GP_PRIVATEKEY_FILE as GP_KEYFILE, so that the same permission check applies to both and
// the file is read only by commands that need the key.
func (p *parser) aliasKeyFile(r *raw) {
	file := lookUp(r.PrivateKey.name + FileSuffix)
	switch {
	case file.text == "":
	case r.PrivateKey.text != "" || r.KeyFile.text != "" || r.RemoteKey.text != "":
		p.reject(file, errors.New("set only one of GP_PRIVATEKEY, GP_PRIVATEKEY_FILE, GP_KEYFILE and GP_REMOTEKEY"))
	default:
		r.KeyFile.set(p.parseUntrimmed(file, input.Path))
	}
}

// remoteKey parses the location of a remote key. local lists the settings that it replaces.
func (p *parser) remoteKey(remote *variable, local ...*variable) string {
	for _, v := range local {
		if _, _, err := input.RemoteKey(v.text); err == nil {
			p.reject(v, fmt.Errorf("this is a remote key: set %s instead", remote.name))
			v.text = "" // so that it causes no second error
		} else if v.text != "" && remote.text != "" {
			p.reject(v, fmt.Errorf("set %s or %s, not both", v.name, remote.name))
		}
	}
	return parseOne(p, remote, func(text string) (string, error) {
		_, _, err := input.RemoteKey(text)
		return text, err
	})
}

// readEnvironment fills in a table, and reads each secret that has a _FILE variable. aliasKeyFile handles the private
// key.
func (p *parser) readEnvironment(table any) {
	envconfig.MustProcess(prefix, table) // fails only if Decode does
	for _, v := range nameVariables(table) {
		if v.isSecret() && v.name != "GP_PRIVATEKEY" {
			p.readSecretFile(v)
		}
	}
}

func (p *parser) readSecretFile(v *variable) {
	file := lookUp(v.name + FileSuffix)
	if file.text == "" {
		return
	}
	if v.text != "" {
		p.reject(file, fmt.Errorf("set %s or %s, not both", v.name, file.name))
		return
	}
	v.file = p.parseUntrimmed(file, input.Path)
	if v.file == "" {
		v.file = hidden // the invalid path may be the secret itself
		return
	}
	secret, err := readSecret(v.file)
	if err != nil {
		p.reject(file, err)
		return
	}
	v.set(secret)
}

// readSecret returns the trimmed content of a file. Its errors include neither the path nor the content.
func readSecret(path string) (string, error) {
	text, err := readTextFile(path, maxValue)
	if err == nil && input.Trim(text) == "" {
		return "", errors.New("the file is empty: write the secret to it or unset the variable")
	}
	return input.Trim(text), err
}

// readTextFile reads at most limit bytes of text. Its errors include neither the path nor the content.
func readTextFile(path string, limit int) (string, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return "", explainUnreadable(err)
	case info.IsDir():
		return "", errors.New("is a directory (Docker creates one when a mounted file is missing): want a file")
	case !info.Mode().IsRegular(): // reading a pipe could block forever
		return "", errors.New("want a regular file")
	}
	file, err := os.Open(path)
	if err != nil {
		return "", explainUnreadable(err)
	}
	defer func() { _ = file.Close() }()
	return global.ReadText(file, limit)
}

func explainUnreadable(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	return fmt.Errorf("%w: want a file that user %d can read", err, os.Geteuid())
}

// DatabaseURL returns GP_DATABASEURL or the content of GP_DATABASEURL_FILE, without validating the URL. It is
// for commands that need no other setting. The error wraps ErrInvalid.
func DatabaseURL() (string, error) {
	v := lookUp("GP_DATABASEURL")
	var p parser
	p.readSecretFile(v)
	return v.untrimmed, p.err()
}
