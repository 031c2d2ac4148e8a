package feeds

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/global/input"
)

// Contract is a call to a view function that returns numbers.
type Contract struct {
	Address  common.Address
	Calldata hexutil.Bytes
}

// WordSize is the number of bytes in an ABI value.
const WordSize = 32

func (p *parser) parseContract(v value, keys map[string]value) *Contract {
	p.require(v, keys, "contract", `"0x..."`)
	p.require(v, keys, "call", "stEthPerToken()")
	p.require(v, keys, "pair", "WSTETH-STETH")
	if !keys["exponent"].isSet() {
		p.require(v, keys, "decimals", "18")
	}
	return &Contract{Address: scalar(p, keys["contract"], parseAddress), Calldata: p.encodeCall(keys["call"], keys["args"])}
}

// parseChain parses the keys that contracts and pools share, and returns the chain's ID.
func (p *parser) parseChain(v value, keys map[string]value) uint64 {
	p.require(v, keys, "rpc", "${ETH_RPC}")
	p.require(v, keys, "chain_id", "1")
	parseID := func(text string) (int, error) { return input.Int(text, 1, math.MaxInt) }
	return uint64(scalar(p, keys["chain_id"], parseID))
}

var wordPath = regexp.MustCompile(`^\$\[(0|[1-9]\d{0,3})\]$`)

func parseWordPath(text string) (string, error) {
	if !wordPath.MatchString(text) {
		return "", errors.New(`want the position of a return value, such as "$[0]" for the first or "$[1]" for the second`)
	}
	return text, nil
}

func parseAddress(text string) (common.Address, error) {
	if !strings.HasPrefix(text, "0x") || !common.IsHexAddress(text) {
		return common.Address{}, errors.New("want an address: 0x and 40 hex digits")
	}
	address := common.HexToAddress(text)
	if text != strings.ToLower(text) && text != address.Hex() {
		return common.Address{}, errors.New("the address has a wrong checksum: copy it again")
	}
	return address, nil
}

var signature = regexp.MustCompile(`^[A-Za-z_$][\w$]*\(((?:address|bool|bytes32|uint\d+)(?:,(?:address|bool|bytes32|uint\d+))*)?\)$`)

// parseSignature returns a function's signature without spaces, and its list of parameter types.
func parseSignature(text string) ([]string, error) {
	name, _, _ := strings.Cut(text, "(")
	if err := checkNotSpot(strings.TrimSpace(name)); err != nil { // first, because correcting the parameters wouldn't help
		return nil, err
	}
	if parts := signature.FindStringSubmatch(strings.ReplaceAll(text, ", ", ",")); parts != nil {
		return parts, nil
	}
	return nil, errors.New("want a signature without parameter names, such as convertToAssets(uint256); " +
		"parameters may be uint8 to uint256, address, bool or bytes32")
}

// encodeCall returns the calldata, given a signature and its list of arguments.
func (p *parser) encodeCall(call, args value) (calldata []byte) {
	parts := scalar(p, call, parseSignature)
	items := p.items(args, "[1e18]")
	if parts == nil || (args.isSet() && items == nil) {
		return nil
	}
	types := strings.FieldsFunc(parts[1], func(r rune) bool { return r == ',' })
	if len(items) != len(types) {
		p.failf(call, "the function takes %d arguments, but args has %d: add a line such as 'args: [1e18]', "+
			"or correct the signature", len(types), len(items))
		return nil
	}
	calldata = crypto.Keccak256([]byte(parts[0]))[:4]
	for i, item := range items {
		word := scalar(p, item, func(text string) ([]byte, error) { return encodeArgument(types[i], text) })
		calldata = append(calldata, common.LeftPadBytes(word, WordSize)...)
	}
	return calldata
}

// encodeArgument returns the big-endian bytes of an argument, without padding.
func encodeArgument(kind, text string) ([]byte, error) {
	switch kind {
	case "address":
		address, err := parseAddress(text)
		return address[:], err
	case "bool":
		isTrue, err := input.Bool(text)
		if isTrue {
			return []byte{1}, err
		}
		return nil, err
	case "bytes32":
		if word, err := hexutil.Decode(text); err == nil && len(word) == WordSize {
			return word, nil
		}
		return nil, errors.New("want 0x and 64 hex digits")
	}
	bits, _ := strconv.Atoi(strings.TrimPrefix(kind, "uint"))
	if bits < 8 || bits > 8*WordSize || bits%8 != 0 {
		return nil, fmt.Errorf("%s in call is not a Solidity type: want uint8, uint16 and so on up to uint256", kind)
	}
	plain, _ := input.Decimal(text) // empty if invalid
	n, ok := new(big.Int).SetString(plain, 10)
	if !ok || n.Sign() < 0 || n.BitLen() > bits {
		return nil, fmt.Errorf("want a whole number that fits a %s, such as 1 or 1e18", kind)
	}
	return n.Bytes(), nil
}
