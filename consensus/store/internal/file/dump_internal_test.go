package file

import (
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global"
)

// reloaded returns a file as sqlite3 creates it from a .dump, after running the given statements on it.
func reloaded(t *testing.T, k Kind, statements string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "prices.db")
	db := open(t, path, k)
	do(t, db, "PRAGMA application_id = 0; PRAGMA user_version = 0; PRAGMA journal_mode = DELETE; "+statements)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

func laterPrices(oldest int) Kind {
	const step = "INSERT INTO gossip_price_versions VALUES (%d, %d)"
	return with(Prices(), fmt.Sprintf(step, Prices().latest()+1, oldest))
}

// Opening the file restores its header, so that earlier releases can open it too.
func TestPricesLoadedFromDumpAreUsable(t *testing.T) {
	t.Parallel()
	for name, k := range map[string]Kind{
		"first version": without(Prices(), Prices().latest()), "this version": Prices(), "later version": laterPrices(0),
	} {
		path := reloaded(t, k, "")
		if err := ReadPrices(t.Context(), path, func(*sql.DB) error { return nil }); err != nil {
			t.Errorf("%s: ReadPrices = %v, want no error", name, err)
		}
		const query = "SELECT application_id || ' ' || user_version FROM pragma_application_id, pragma_user_version"
		want := fmt.Sprint(pricesApplicationID, max(k.latest(), Prices().latest()))
		if got := queryValue(t, open(t, path, Prices()), query); got != want {
			t.Errorf("%s: got the application ID and version %s, want %s", name, got, want)
		}
	}
}

func TestUnusableDumpIsRejected(t *testing.T) {
	t.Parallel()
	for want, path := range map[string]string{
		"later version":       reloaded(t, laterPrices(Prices().latest()+1), ""),
		"gossip-price mirror": reloaded(t, Prices(), "DROP TABLE price_store; DROP TABLE gossip_price_versions"),
		"another program":     reloaded(t, Journal(), ""),
	} {
		if err := Prices().Check(t.Context(), path); !errors.Is(err, global.ErrSchema) || !strings.Contains(err.Error(), want) {
			t.Errorf("Check = %v, want ErrSchema with %q", err, want)
		}
	}
}
