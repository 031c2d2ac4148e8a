# The written style of the project; run it by scripts/lint.sh. Format is gofumpt's and checked there.
version: "2"

run:
  timeout: 10m
  allow-parallel-runners: true
  modules-download-mode: readonly

linters:
  default: none
  enable:
    # errors: none lost, wrapped and compared the right way
    - errcheck
    - errname
    - errorlint
    - nilerr
    - nilnesserr
    # correctness
    - bidichk
    - copyloopvar
    - durationcheck
    - gocritic
    - govet
    - ineffassign
    - makezero
    - reassign
    - staticcheck
    - unused
    - wastedassign
    # contexts, bodies and rows: passed on, closed, checked (not contextcheck: it takes every libp2p constructor for a loss)
    - bodyclose
    - containedctx
    - fatcontext
    - noctx
    - rowserrcheck
    - sqlclosecheck
    # no hidden state, no forbidden means
    - depguard
    - forbidigo
    - gochecknoinits
    - sloglint
    # size: only catches functions that have got out of hand
    - funlen
    - gocyclo
    # plain code and words
    - godox
    - intrange
    - misspell
    - nolintlint
    - predeclared
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    # tests: parallel, from outside, with the means of package testing
    - paralleltest
    - testpackage
    - thelper
    - tparallel
    - usetesting

  settings:
    depguard:
      rules:
        standard:
          deny:
            - pkg: log$
              desc: log through the slog.Logger that is passed in
            - pkg: github.com/pkg/errors
              desc: errors and fmt have it
            - pkg: math/rand$
              desc: math/rand/v2, or crypto/rand for secrets
    errcheck:
      check-type-assertions: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait on a condition, a timer beside a context, or testing/synctest
        - pattern: ^fmt\.Print(|f|ln)$
          msg: results go to the writer that was passed in, progress to the logger
        - pattern: ^(print|println)$
        - pattern: ^os\.Exit$
          msg: return an error; main alone decides on the exit code
    funlen:
      lines: 120
      statements: -1
    gocritic:
      enabled-tags: [diagnostic, performance]
      disabled-checks:
        - hugeParam # values are copied on purpose where that keeps them ours
        - rangeValCopy
        - sloppyReassign
        - sprintfQuotedString # SQL quotes otherwise than Go
    gocyclo:
      min-complexity: 30
    godox:
      keywords: [TODO, FIXME, XXX, HACK]
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields stand in the order in which they are read
        - shadow # err in an inner scope is the idiom
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      enable-all-rules: false
      rules:
        - name: blank-imports
        - name: bool-literal-in-expr
        - name: context-as-argument
        - name: context-keys-type
        - name: defer
          arguments: [[loop, recover, return, immediate-recover, method-call]]
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: exported
        - name: if-return
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: var-declaration
        - name: waitgroup-by-value
    sloglint:
      no-global: all
      no-mixed-args: true
    staticcheck:
      checks: [all, -QF*, -ST1000, -ST1020, -ST1021, -ST1022] # comments are revive's part
    usetesting:
      os-mkdir-temp: false # the path of a Unix socket must be short; t.TempDir's is not
    thelper: # a step of a test is no helper: it needs no t.Helper()
      test: {begin: false}
      benchmark: {begin: false}
      fuzz: {begin: false}
      tb: {begin: false, name: false}

  exclusions:
    generated: strict
    presets: [std-error-handling] # Close after reading, writes to stdout and stderr
    rules:
      # A table of cases is long, not intricate.
      - path: _test\.go$
        linters: [funlen, gocyclo, containedctx]
      # The places that talk to a terminal and end the process.
      - path: ^(cmd|test/idle|test/cost)/
        linters: [forbidigo]
        text: fmt\.Print|os\.Exit
      - path: _test\.go$
        linters: [noctx]
        text: httptest.NewRequest
      # Closing the database closes its prepared statements, and ending a transaction closes its copies of them.
      - path: ^consensus/store/journal\.go$
        linters: [sqlclosecheck]
      # Examples are written as their readers would.
      - path: ^docs/examples/
        linters: [depguard, forbidigo]
      # Tests that look inside are few, and named for it.
      - path: (export|internal)_test\.go$
        linters: [testpackage]
      # TestMain tells and gives its exit code to the system itself.
      - path: main(_internal)?_test\.go$
        linters: [forbidigo]
        text: fmt\.Print|os\.Exit

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
