package main

import (
	"fmt"
	"os"
	"path/filepath"
)

// folder returns where a demo keeps its keys and prices. It is named for the chain's port, so two demos that
// run at once never share it.
func (p program) folder(chainPort int) (string, error) {
	home, err := p.home()
	if err != nil {
		return "", fmt.Errorf("find a folder for the demo: %w", err)
	}
	name := "demo"
	if chainPort != p.preferred.chain {
		name = fmt.Sprintf("demo-%d", chainPort)
	}
	return filepath.Join(home, ".gossip-price", name), nil
}

// knownChains returns the URLs at which a demo may run: the preferred one, and those that have a folder.
func (p program) knownChains() []string {
	urls := []string{urlOf(p.preferred.chain)}
	for port := p.preferred.chain + 1; port < p.preferred.chain+portsToTry; port++ {
		if p.hasFolder(port) {
			urls = append(urls, urlOf(port))
		}
	}
	return urls
}

func (p program) hasFolder(chainPort int) bool {
	folder, err := p.folder(chainPort)
	if err != nil {
		return false
	}
	_, err = os.Stat(folder)
	return err == nil
}
