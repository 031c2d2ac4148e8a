package envfile_test

import (
	"maps"
	"testing"

	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
)

func TestParseReadsShellSyntaxWithoutExpanding(t *testing.T) {
	t.Parallel()
	const text = "# A=0\nA=1\nexport A = 2 # two\nB='p$x #y'\nC=\"a\nb\"\n"
	want := map[string]string{"A": "2", "B": "p$x #y", "C": "a\nb"}
	if got := envfile.Parse(text); !maps.Equal(got, want) {
		t.Errorf("Parse(%q) = %q, want %q", text, got, want)
	}
}

func TestParsePlainTakesValuesLiterally(t *testing.T) {
	t.Parallel()
	lines := []string{"# note", "", "A=1", " A='2' # two ", "B=", "C=x=$y;"}
	want := map[string]string{"A": "'2' # two", "B": "", "C": "x=$y;"}
	if got, err := envfile.ParsePlain(lines); err != nil || !maps.Equal(got, want) {
		t.Errorf("ParsePlain(%q) = %q, %v; want %q", lines, got, err, want)
	}
}

func TestParsePlainRejectsOtherSyntax(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"export A=1", "A =1", "A", "=1", "A: 1", "A-B=1", "id; A=1", "A=1\nB=2"} {
		if got, err := envfile.ParsePlain([]string{line}); err == nil {
			t.Errorf("ParsePlain(%q) = %q, want an error", line, got)
		}
	}
}

func TestSetChangesOnlyTheValueInEffect(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"B=1":                     "B=1\nA=new\n",
		"A=\nB=1\n":               "A=new\nB=1\n",
		"# A=1\nA=A\n":            "# A=1\nA=new\n",
		"A=1\nexport A='2' # a\n": "A=1\nexport A=new # a\n",
	} {
		if got := envfile.Set(text, "A", "new"); got != want {
			t.Errorf("Set(%q) = %q, want %q", text, got, want)
		}
	}
}
