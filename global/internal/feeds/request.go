package feeds

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/net/http/httpguts"

	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/input"
)

// Request is what to send to a custom source. It may contain secrets, and URL and Body may contain placeholders.
type Request struct {
	URL    string // of the API or the chain's RPC
	Header http.Header
	Body   string // if not empty, it is sent with POST
}

// Request returns the source's request with the current values of its variables.
func (s *Source) Request() (Request, error) {
	e := &expansion{secrets: s.secrets}
	address, urlErr := e.url(s.template.URL, s.kind)
	body, err := e.body(s.template.Body)
	r := Request{URL: address, Header: http.Header{}, Body: body}
	for name := range s.template.Header {
		value, headerErr := e.header(name, s.template.Header.Get(name))
		r.Header.Set(name, value)
		err = cmp.Or(err, headerErr)
	}
	return r, cmp.Or(urlErr, err)
}

// HasSecret reports whether the source's requests may have a secret: a variable, a query, a body, a provider's own header
// or the path of an RPC. A literal key can have any name and length. It is false for a nil Source.
func (s *Source) HasSecret() bool {
	if s == nil {
		return false
	}
	isOwn := func(header string) bool {
		return !slices.Contains([]string{"Accept", "Content-Type", "Host", "User-Agent"}, header)
	}
	r := s.template
	return secret.MatchString(fmt.Sprint(r)) || strings.Contains(r.URL, "?") || r.Body != "" ||
		slices.ContainsFunc(slices.Collect(maps.Keys(r.Header)), isOwn) || s.kind != apiSource && evmrpc.MayHaveKey(r.URL)
}

// origin matches the part of a URL before its path.
var origin = regexp.MustCompile(`^([^/?#]*//)?[^/?#]*`)

// Hosts returns the URL of every custom source as the file spells it, up to the path, each with the sorted names of
// the variables in its requests. Those are all the hosts that a secret can reach, because redirects aren't followed.
func (f *File) Hosts() map[string][]string {
	hosts := map[string][]string{}
	for _, s := range f.sources {
		var names []string
		texts := slices.Concat(slices.Collect(maps.Values(s.template.Header))...)
		for _, text := range append(texts, s.template.URL, s.template.Body) {
			for _, match := range secret.FindAllStringSubmatch(text, -1) {
				names = append(names, match[1])
			}
		}
		// A CDN passes the request on to the host in the Host header.
		for _, host := range append([]string{origin.FindString(s.template.URL)}, s.template.Header.Values("Host")...) {
			hosts[host] = slices.Compact(slices.Sorted(slices.Values(append(hosts[host], names...))))
		}
	}
	return hosts
}

// parseRequest validates a request with the current values of its variables, and returns it unexpanded.
func (p *parser) parseRequest(kind sourceKind, address, headers, body value) Request {
	e := &expansion{secrets: p.secrets}
	template := func(v value, expand func(string) (string, error)) string {
		return scalar(p, v, func(text string) (string, error) {
			_, err := expand(text)
			return text, err
		})
	}
	url := func(text string) (string, error) { return e.url(text, kind) }
	r := Request{URL: template(address, url), Header: http.Header{}, Body: template(body, e.body)}
	for _, m := range p.members(headers, maxItems) {
		m.key = headers.key // after a missing colon, the name is the secret
		if !httpguts.ValidHeaderFieldName(m.name) || m.node.Kind != yaml.ScalarNode {
			p.failf(m, "want a header such as 'Authorization: Bearer ${API_TOKEN}'")
			continue
		}
		r.Header.Set(m.name, template(m, func(text string) (string, error) { return e.header(m.name, text) }))
	}
	return r
}

func (e *expansion) url(text string, kind sourceKind) (string, error) {
	if strings.ContainsAny(placeholder.ReplaceAllString(secret.ReplaceAllString(text, ""), ""), "{}") {
		return "", errors.New("unknown placeholder: want {BASE}, {QUOTE}, {base}, {quote} or ${VARIABLE}")
	}
	if e.lookUp == nil && strings.HasPrefix(text, "${") {
		text = "https://" + text
	}
	parse := input.HTTPURL
	if kind == apiSource {
		parse = input.RequestURL
	}
	text, err := e.expand(text, true)
	if err == nil {
		_, err = parse(placeholder.ReplaceAllString(text, "x"))
	}
	if errors.Is(err, input.ErrSeveralURLs) {
		err = errors.New("seems to contain several URLs, but this key takes one: define a source for each. " +
			"Within a URL, percent-encode any separator, such as %2C for a comma")
	}
	return strings.ReplaceAll(input.Trim(text), " ", "%20"), err // net/http would send a query's spaces as they are
}

func (e *expansion) body(text string) (string, error) { return e.expand(text, false) }

func (e *expansion) header(name, text string) (string, error) {
	text, err := e.expand(text, false)
	switch {
	case err != nil:
	case !httpguts.ValidHeaderFieldValue(text):
		err = errors.New("the value contains a line break or a control character: want a single line")
	case strings.EqualFold(name, "Host") && !httpguts.ValidHostHeader(text):
		err = errors.New("want a Host such as api.example.com, without a scheme or a path")
	}
	return text, err
}
