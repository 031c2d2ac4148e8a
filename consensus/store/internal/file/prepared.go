package file

import (
	"context"
	"database/sql/driver"
)

// maxPrepared bounds the statements that a connection keeps. The journal has about 30.
const maxPrepared = 100

// preparer makes connections that parse each statement once. Parsing takes longer than the small statements
// of the journal do. On such a connection a query must be closed before the next statement runs.
type preparer struct{ driver.Connector }

// Connect implements driver.Connector.
func (p preparer) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := p.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	full, _ := conn.(sqliteConn) // each connection of this driver is one
	return &preparingConn{sqliteConn: full, prepared: map[string]sqliteStatement{}}, nil
}

// sqliteConn is what database/sql uses of a connection.
type sqliteConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.SessionResetter
	driver.Validator
}

// sqliteStatement is what database/sql uses of a statement.
type sqliteStatement interface {
	driver.Stmt
	driver.StmtExecContext
	driver.StmtQueryContext
}

type preparingConn struct {
	sqliteConn
	prepared map[string]sqliteStatement // by their text; at most maxPrepared
}

// ExecContext implements driver.ExecerContext.
func (c *preparingConn) ExecContext(
	ctx context.Context, text string, arguments []driver.NamedValue,
) (driver.Result, error) {
	statement, err := c.statementOf(ctx, text)
	if err != nil {
		return nil, err
	}
	return statement.ExecContext(ctx, arguments)
}

// QueryContext implements driver.QueryerContext.
func (c *preparingConn) QueryContext(
	ctx context.Context, text string, arguments []driver.NamedValue,
) (driver.Rows, error) {
	statement, err := c.statementOf(ctx, text)
	if err != nil {
		return nil, err
	}
	return statement.QueryContext(ctx, arguments)
}

func (c *preparingConn) statementOf(ctx context.Context, text string) (sqliteStatement, error) {
	if statement, found := c.prepared[text]; found {
		return statement, nil
	}
	if len(c.prepared) >= maxPrepared {
		c.closeStatements()
	}
	statement, err := c.PrepareContext(ctx, text)
	if err != nil {
		return nil, err
	}
	c.prepared[text], _ = statement.(sqliteStatement) // each statement of this driver is one
	return c.prepared[text], nil
}

// Close implements driver.Conn.
func (c *preparingConn) Close() error {
	c.closeStatements() // SQLite keeps the file open and locked as long as one is left
	return c.sqliteConn.Close()
}

func (c *preparingConn) closeStatements() {
	for _, statement := range c.prepared {
		_ = statement.Close() // it would repeat the error of its last run
	}
	clear(c.prepared)
}
