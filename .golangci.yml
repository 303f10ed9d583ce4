# golangci-lint v2. `scripts/lint` runs the pinned version.
version: "2"

run:
  timeout: 10m
  build-tags: [integration, powerloss]

linters:
  default: none
  enable:
    - bodyclose       # an unclosed response body leaks its connection
    - errcheck
    - errorlint       # errors are compared with Is and As, never by text
    - copyloopvar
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
