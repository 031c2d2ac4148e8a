//go:build slow && unix

package onchain_test

import (
	"crypto/ecdsa"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"
)

const zeroAddress = "0x0000000000000000000000000000000000000000"

// safe is a Safe multisig, deployed from Safe's published contracts.
type safe struct {
	shell   *shell
	address string
	owners  []*ecdsa.PrivateKey // sorted by address, the order in which a Safe expects signatures
}

// deploySafe deploys a Safe with new, funded owner accounts on the anvil chain at $ETH_RPC_URL.
func (s *shell) deploySafe(owners, threshold int) *safe {
	s.t.Helper()
	m := &safe{shell: s}
	var addresses []string
	for range owners {
		key, err := crypto.GenerateKey()
		s.check(err)
		m.owners = append(m.owners, key)
		addresses = append(addresses, addressOf(key).Hex())
		s.run("cast rpc anvil_setBalance " + addressOf(key).Hex() + " 0xffffffffffffffff")
	}
	slices.SortFunc(m.owners, func(a, b *ecdsa.PrivateKey) int { return addressOf(a).Cmp(addressOf(b)) })

	singleton := m.deployArtifact("Safe.sol/Safe.json")
	factory := m.deployArtifact("proxies/SafeProxyFactory.sol/SafeProxyFactory.json")
	setup := s.run(fmt.Sprintf("cast calldata 'setup(address[],uint256,address,bytes,address,address,uint256,address)' "+
		"'[%s]' %d %[3]s 0x %[3]s %[3]s 0 %[3]s", strings.Join(addresses, ","), threshold, zeroAddress))
	create := fmt.Sprintf("%s 'createProxyWithNonce(address,bytes,uint256)(address)' %s %s 0",
		factory, singleton, strings.TrimSpace(setup))
	m.address = strings.TrimSpace(s.run("cast call " + create))
	s.run(m.castSend() + create)
	return m
}

// acceptOwnership returns the data that the contract guide tells a Safe to send.
func (s *shell) acceptOwnership() string {
	s.t.Helper()
	return s.find("the data `(0x\\w+)`, which is `acceptOwnership", s.read("../../docs/guides/contracts.md"))
}

func addressOf(key *ecdsa.PrivateKey) common.Address { return crypto.PubkeyToAddress(key.PublicKey) }

// castSend returns the start of a command that sends a transaction at the first owner's expense.
func (m *safe) castSend() string {
	return fmt.Sprintf("cast send $(fees) --private-key %#x ", crypto.FromECDSA(m.owners[0]))
}

// deployArtifact deploys a compiled contract from Safe's npm package, and returns its address.
func (m *safe) deployArtifact(name string) string {
	s := m.shell
	s.t.Helper()
	file := filepath.Join(s.modules, "@safe-global", "safe-smart-account", "build", "artifacts", "contracts", name)
	transaction := strings.TrimSpace(s.run(m.castSend() + "--async --create " + s.bytecode(file)))
	return strings.TrimSpace(s.run("cast receipt " + transaction + " contractAddress"))
}

// send has some of the owners approve a call, and executes it. It succeeds only if the call itself does. The
// shell expands variables in to and data.
func (m *safe) send(to, data string, approvals int) (output string, succeeded bool) {
	s := m.shell
	s.t.Helper()
	// A plain call without value or refund. With a safeTxGas and gasPrice of 0, the Safe reverts if the call does.
	const types = "address,uint256,bytes,uint8,uint256,uint256,uint256,address,address"
	call := fmt.Sprintf("%s 0 %s 0 0 0 0 %[3]s %[3]s", to, strings.TrimSpace(data), zeroAddress)
	hash, err := hexutil.Decode(strings.TrimSpace(s.run(fmt.Sprintf(
		"cast call %s 'getTransactionHash(%s,uint256)' %s $(cast call %[1]s 'nonce()')", m.address, types, call))))
	s.check(err)
	var signatures []byte
	for _, key := range m.owners[:approvals] {
		signature, err := crypto.Sign(hash, key)
		s.check(err)
		signature[crypto.RecoveryIDOffset] += 27 // as ecrecover expects
		signatures = append(signatures, signature...)
	}
	output, succeeded = s.try(fmt.Sprintf("%s%s 'execTransaction(%s,bytes)' %s 0x%x",
		m.castSend(), m.address, types, call, signatures))
	return output, succeeded && strings.Contains(output, receiptSucceeded)
}
