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
        # The stages, in order. Each may import only what it lists, which always comes before it. docs/internals/architecture.md
        # explains them. Tests may import anything, and so may cmd, test and the tools in the last rule.
        shared:
          files: ["${base-path}/global/*.go", "${base-path}/global/{price,input}/**", "!$test"]
          list-mode: lax
          deny: &others [{pkg: github.com/gossip-price/gossip-price/, desc: it is not among this stage's imports in .golangci.yml}]
          allow: [
            &global github.com/gossip-price/gossip-price/global$,
            &price github.com/gossip-price/gossip-price/global/price,
            &input github.com/gossip-price/gossip-price/global/input,
          ]
        evmrpc:
          files: ["${base-path}/global/{evmrpc,transport}/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *input,
            &transport github.com/gossip-price/gossip-price/global/transport,
          ]
        source:
          files: ["${base-path}/global/{source,internal}/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *transport,
            &evmrpc github.com/gossip-price/gossip-price/global/evmrpc,
            &source github.com/gossip-price/gossip-price/global/source,
            github.com/gossip-price/gossip-price/global/internal,
          ]
        gossip:
          files: ["${base-path}/gossip/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input,
            &gossip github.com/gossip-price/gossip-price/gossip,
          ]
        consensus:
          files: ["${base-path}/consensus/*.go", "${base-path}/consensus/{audit,internal,roster,rows,signing,wire}/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input,
            &engine github.com/gossip-price/gossip-price/consensus$,
            &roster github.com/gossip-price/gossip-price/consensus/roster,
            &signing github.com/gossip-price/gossip-price/consensus/signing,
            &wire github.com/gossip-price/gossip-price/consensus/wire,
            &rows github.com/gossip-price/gossip-price/consensus/rows,
            github.com/gossip-price/gossip-price/consensus/internal,
          ]
        schema:
          files: ["${base-path}/migrations/**", "${base-path}/deploy/contracts/*.go", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *transport, *engine, *roster, *signing, *wire, *evmrpc,
            &migrations github.com/gossip-price/gossip-price/migrations,
          ]
        store:
          files: ["${base-path}/consensus/store/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *migrations,
            &store github.com/gossip-price/gossip-price/consensus/store,
          ]
        config:
          files: ["${base-path}/global/config/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *source,
            github.com/gossip-price/gossip-price/global/internal,
          ]
        helpers:
          files: ["${base-path}/node/internal/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *transport, *engine, *roster, *signing, *wire, *source,
            &config github.com/gossip-price/gossip-price/global/config,
            &helpers github.com/gossip-price/gossip-price/node/internal,
          ]
        client:
          files: ["${base-path}/node/client/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire,
            github.com/gossip-price/gossip-price/node/internal/nodehttp,
            github.com/gossip-price/gossip-price/node/internal/poll,
          ]
        key:
          files: ["${base-path}/node/key/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *transport, *engine, *roster, *signing, *wire, *gossip, *config, *helpers,
            &key github.com/gossip-price/gossip-price/node/key,
          ]
        repair:
          files: ["${base-path}/node/repair/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *gossip, *store, *config, *helpers,
            &repair github.com/gossip-price/gossip-price/node/repair,
          ]
        membership:
          files: ["${base-path}/node/membership/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [*global, *price, *input, *engine, *roster, *signing, *wire]
        fetch:
          files: ["${base-path}/node/fetch/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [*global, *price, *input, *engine, *roster, *signing, *wire, *source, *config, *helpers]
        link:
          files: ["${base-path}/node/link/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [*global, *price, *input, *engine, *roster, *signing, *wire, *gossip, *config, *helpers, *key]
        keep:
          files: ["${base-path}/node/keep/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [*global, *price, *input, *engine, *roster, *signing, *wire, *store, *helpers, *repair]
        heartbeat:
          files: ["${base-path}/node/heartbeat/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *gossip, *store, *config, *helpers,
            &membership github.com/gossip-price/gossip-price/node/membership,
            &link github.com/gossip-price/gossip-price/node/link,
          ]
        sign:
          files: ["${base-path}/node/sign/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *gossip, *helpers, *key, *repair, *membership,
            *link,
            &fetch github.com/gossip-price/gossip-price/node/fetch,
            &keep github.com/gossip-price/gossip-price/node/keep,
            &heartbeat github.com/gossip-price/gossip-price/node/heartbeat,
          ]
        # Monitoring starts here. It only reads, so no stage above may import one below.
        status:
          files: ["${base-path}/node/status/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *store, *helpers, *membership, *fetch,
            &status github.com/gossip-price/gossip-price/node/status,
          ]
        health:
          files: ["${base-path}/node/health/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [*global, *price, *input, *engine, *roster, *signing, *wire, *helpers, *membership, *fetch, *status]
        monitor:
          files: ["${base-path}/node/monitor/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *store, *config, *helpers, *key, *repair,
            *membership, *fetch, *link, *keep, *status,
            &health github.com/gossip-price/gossip-price/node/health,
          ]
        api:
          files: ["${base-path}/node/api/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *source, *gossip, *store, *config, *helpers,
            *status, *health,
            &api github.com/gossip-price/gossip-price/node/api,
          ]
        query:
          files: ["${base-path}/node/query/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *store, *helpers, *repair, *membership, *status,
            *api,
          ]
        node:
          files: ["${base-path}/node/*.go", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *source, *gossip, *store, *config, *helpers,
            *key, *repair, *membership, *fetch, *link, *keep, *heartbeat, *status, *health, *api,
            github.com/gossip-price/gossip-price/node/sign,
            github.com/gossip-price/gossip-price/node/monitor,
            github.com/gossip-price/gossip-price/node/query,
          ]
        consumers:
          files: ["${base-path}/node/{relay,mirror,listing}/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *rows, *transport, *evmrpc, *store,
            *config, *helpers, *key, *status, *health, *api,
            &contracts github.com/gossip-price/gossip-price/deploy/contracts$,
            github.com/gossip-price/gossip-price/node/relay,
          ]
        org:
          files: ["${base-path}/node/org/**", "!$test"]
          list-mode: lax
          deny: *others
          allow: [
            *global, *price, *input, *engine, *roster, *signing, *wire, *config, *helpers, *key,
            github.com/gossip-price/gossip-price/node/org,
          ]
        tools:
          files: ["${base-path}/node/{doctor,devnet,backtest,watch}/**", "${base-path}/deploy/contracts/demo/**", "!$test"]
          deny:
            - {pkg: github.com/gossip-price/gossip-price/test, desc: only tests may use it}
        commands: # only they parse flags
          files: ["!${base-path}/{cmd,test,deploy/contracts/demo}/**"]
          deny:
            - {pkg: github.com/spf13/, desc: parse flags in cmd and pass the values in}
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
      - path: ^(cmd|test/idle|test/cost|test/month)/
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
