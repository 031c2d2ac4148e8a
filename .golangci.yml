# The project's linter configuration. Run it with scripts/lint.sh, which also checks formatting with gofumpt.
version: "2"

run:
  timeout: 10m
  allow-parallel-runners: true
  modules-download-mode: readonly

linters:
  default: none
  enable:
    # error handling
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
    # contexts and resource leaks (not contextcheck, which flags every libp2p constructor)
    - bodyclose
    - containedctx
    - fatcontext
    - noctx
    - rowserrcheck
    - sqlclosecheck
    # hidden state and banned APIs
    - depguard
    - forbidigo
    - gochecknoinits
    - sloglint
    # function size, with limits that catch only extreme cases
    - funlen
    - gocyclo
    # style and spelling
    - godox
    - intrange
    - misspell
    - nolintlint
    - predeclared
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    # tests: parallel, black-box, and using the testing package's helpers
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
              desc: use errors and fmt
            - pkg: math/rand$
              desc: use math/rand/v2, or crypto/rand for secrets
    errcheck:
      check-type-assertions: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait on a condition, select on a timer and a context, or use testing/synctest
        - pattern: ^fmt\.Print(|f|ln)$
          msg: write results to the writer that was passed in, and progress to the logger
        - pattern: ^(print|println)$
        - pattern: ^os\.Exit$
          msg: return an error; only main sets the exit code
    funlen:
      lines: 120
      statements: -1
    gocritic:
      enabled-tags: [diagnostic, performance]
      disabled-checks:
        - hugeParam # values are copied on purpose, to avoid aliasing
        - rangeValCopy
        - sloppyReassign
        - sprintfQuotedString # SQL and Go have different quoting rules
    gocyclo:
      min-complexity: 30
    godox:
      keywords: [TODO, FIXME, XXX, HACK]
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields are ordered for readability
        - shadow # shadowing err is idiomatic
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
      checks: [all, -QF*, -ST1000, -ST1020, -ST1021, -ST1022] # revive checks comments
    usetesting:
      os-mkdir-temp: false # t.TempDir's paths are too long for a Unix socket
    thelper: # test steps don't need t.Helper(), because failures should point into them
      test: {begin: false}
      benchmark: {begin: false}
      fuzz: {begin: false}
      tb: {begin: false, name: false}

  exclusions:
    generated: strict
    presets: [std-error-handling] # Close after reading, writes to stdout and stderr
    rules:
      # Table-driven tests are long without being complex.
      - path: _test\.go$
        linters: [funlen, gocyclo, containedctx]
      # Commands print to the terminal and set the exit code.
      - path: ^(cmd|test/idle|test/cost)/
        linters: [forbidigo]
        text: fmt\.Print|os\.Exit
      - path: _test\.go$
        linters: [noctx]
        text: httptest.NewRequest
      # Closing the database closes its prepared statements, and ending a transaction closes its copies of them.
      - path: ^consensus/store/journal\.go$
        linters: [sqlclosecheck]
      # Examples are written the way their readers would write them.
      - path: ^docs/examples/|/example_test\.go$
        linters: [depguard, forbidigo]
      # The few white-box tests are marked by their file names.
      - path: (export|internal)_test\.go$
        linters: [testpackage]
      # TestMain prints its own errors and sets the exit code.
      - path: main(_internal)?_test\.go$
        linters: [forbidigo]
        text: fmt\.Print|os\.Exit

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
