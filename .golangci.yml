# golangci-lint v2. `scripts/lint` runs the pinned version.
version: "2"

run:
  timeout: 10m
  build-tags: [integration, powerloss]

linters:
  default: none
  enable:
    - bodyclose       # an unclosed response body leaks its connection
    - depguard        # the layers of ARCHITECTURE.md
    - errcheck
    - errorlint       # errors are compared with Is and As, never by text
    - copyloopvar
    - forbidigo       # no clock in the state machine
    - gochecknoinits  # no init(): many nodes run in one process
    - gocritic
    - govet
    - ineffassign
    - lll             # 120 columns
    - misspell
    - nilerr
    - noctx           # every network request has a context
    - nolintlint
    - revive
    - sloglint
    - staticcheck
    - unconvert
    - unparam
    - unused
    - wastedassign
  settings:
    # A rule denies import paths by prefix, or exactly if they end in $. Directories named *test hold test support.
    depguard:
      rules:
        # The state machine has no network, disk or random source, and does not know its log.
        deterministic:
          list-mode: lax
          files:
            - "${config-path}/fsm/**"
            - "${config-path}/internal/keyspace/**"
            - "${config-path}/internal/packed/**"
            - "!$test"
            - "!**/*test/*.go"
          deny:
            - pkg: crypto/rand
            - pkg: net$
            - pkg: net/http
            - pkg: os
            - pkg: syscall
            - pkg: github.com/hydrastore/hydrastore/api
            - pkg: github.com/hydrastore/hydrastore/cluster
            - pkg: github.com/hydrastore/hydrastore/node
        # Programs that import the client do not compile the server.
        public:
          list-mode: lax
          files:
            - "${config-path}/client/**"
            - "${config-path}/session/**"
            - "${config-path}/api/apiv1/**"
            - "!$test"
          allow:
            - github.com/hydrastore/hydrastore/api/apiv1
            - github.com/hydrastore/hydrastore/client
            - github.com/hydrastore/hydrastore/internal/keyformat
            - github.com/hydrastore/hydrastore/internal/policyfield
            - github.com/hydrastore/hydrastore/session
          deny:
            - pkg: github.com/hydrastore/hydrastore/
        # Applications on net/http do not link Echo.
        without-echo:
          list-mode: lax
          files:
            - "${config-path}/client/**"
            - "!${config-path}/client/echomiddleware/**"
            - "!$test"
          deny:
            - pkg: github.com/labstack/echo
        # Protocols only translate: they reach a node through interfaces.
        protocols:
          list-mode: lax
          files:
            - "${config-path}/api/**"
            - "!$test"
            - "!**/*test/*.go"
          deny:
            - pkg: github.com/hydrastore/hydrastore/client
            - pkg: github.com/hydrastore/hydrastore/cluster
            - pkg: github.com/hydrastore/hydrastore/fsm
            - pkg: github.com/hydrastore/hydrastore/node
        # Only the wiring in package node, and raftlog, know that the log can be Raft.
        domain:
          list-mode: lax
          files:
            - "${config-path}/node/*/**"
            - "!${config-path}/node/raftlog/**"
            - "!$test"
            - "!**/*test/*.go"
          deny:
            - pkg: github.com/hydrastore/hydrastore/cluster
            - pkg: github.com/hydrastore/hydrastore/node$
            - pkg: github.com/hydrastore/hydrastore/node/raftlog
        # Log entries are opaque to the cluster.
        cluster:
          list-mode: lax
          files:
            - "${config-path}/cluster/**"
            - "!$test"
          deny:
            - pkg: github.com/hydrastore/hydrastore/api
            - pkg: github.com/hydrastore/hydrastore/fsm
            - pkg: github.com/hydrastore/hydrastore/node
            - pkg: github.com/hydrastore/hydrastore/session
        # A node does not know the protocols that serve it.
        node:
          list-mode: lax
          files:
            - "${config-path}/node/**"
            - "!$test"
            - "!**/*test/*.go"
          deny:
            - pkg: github.com/hydrastore/hydrastore/api
            - pkg: github.com/hydrastore/hydrastore/client
        # Shared packages are below the layers that use them.
        shared:
          list-mode: lax
          files:
            - "${config-path}/internal/**"
            - "!$test"
            - "!**/*test/*.go"
          deny:
            - pkg: github.com/hydrastore/hydrastore/api
            - pkg: github.com/hydrastore/hydrastore/cluster
            - pkg: github.com/hydrastore/hydrastore/fsm
            - pkg: github.com/hydrastore/hydrastore/node
        # Raft, gossip and their storage stay in cluster.
        raft:
          list-mode: lax
          files:
            - "$all"
            - "!${config-path}/cluster/**"
          deny:
            - pkg: github.com/hashicorp/memberlist
            - pkg: github.com/hashicorp/raft
            - pkg: go.etcd.io/bbolt
        # The AWS SDK stays in its backend.
        aws:
          list-mode: lax
          files:
            - "$all"
            - "!${config-path}/node/storelog/dynamodb/**"
          deny:
            - pkg: github.com/aws
        # Browser libraries stay in the end-to-end tests.
        browser:
          list-mode: lax
          files:
            - "$all"
            - "!${config-path}/e2e/**"
          deny:
            - pkg: github.com/chromedp
        # The binary contains no test support.
        product:
          list-mode: lax
          files:
            - "$all"
            - "!${config-path}/internal/testutil/**"
            - "!$test"
            - "!**/*test/*.go"
          deny:
            - pkg: github.com/hydrastore/hydrastore/internal/testutil
            - pkg: testing
    forbidigo:
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTicker|NewTimer)$
          msg: the state machine takes its time from log entries
    lll:
      line-length: 120
      tab-width: 1
    errcheck:
      exclude-functions:
        - (io.Closer).Close       # after reading only
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (net.Conn).SetDeadline
        - (net.Conn).SetReadDeadline
        - (net.Conn).SetWriteDeadline
        - fmt.Fprint              # terminal output
        - fmt.Fprintf
        - fmt.Fprintln
        - os.Remove
        - os.RemoveAll
    gocritic:
      disabled-checks: [ifElseChain, singleCaseSwitch, commentFormatting]
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
          # Comments on constants and variables need not start with the name.
          arguments: [disableChecksOnConstants, disableChecksOnVariables, disableStutteringCheck]
        - name: package-comments
        - name: context-as-argument
        - name: context-keys-type
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: increment-decrement
        - name: indent-error-flow
        - name: receiver-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-naming
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -QF1001, -QF1008, -QF1010]
  exclusions:
    generated: strict
    presets: [std-error-handling, common-false-positives]
    rules:
      - linters: [forbidigo]
        path-except: ^(fsm|internal/keyspace)/
      - linters: [forbidigo]
        path: _test\.go|test/
      - linters: [lll]
        source: '`|//go:generate' # raw strings and commands are not wrapped
      - path: _test\.go
        linters: [lll]
        source: '^[^\t]|<value>' # lines inside raw strings; literal XML
      - path: _test\.go
        linters: [noctx, unparam, bodyclose, errcheck, errorlint, gocritic, misspell, sloglint]
      # Raft still sends its deprecated fields, so the transport must carry them.
      - path: cluster/
        text: "SA1019.*raft\\."

formatters:
  enable: [gofmt, goimports]
