# golangci-lint v2. `scripts/lint` runs it in the pinned version.
version: "2"

run:
  timeout: 10m
  build-tags: [integration]

linters:
  default: none
  enable:
    - bodyclose       # a response body that stays open keeps its connection
    - errcheck
    - errorlint       # errors are compared with Is and As, never by text
    - copyloopvar
    - gochecknoinits  # no init(): many nodes live in one process
    - gocritic
    - govet
    - ineffassign
    - lll             # 120 columns
    - misspell
    - nilerr
    - noctx           # everything outside carries a context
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
        - (io.Closer).Close       # of what was only read
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (net.Conn).SetDeadline
        - (net.Conn).SetReadDeadline
        - (net.Conn).SetWriteDeadline
        - fmt.Fprint              # to a person's terminal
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
          # Of constants and variables the comment says the meaning; repeating the name would be noise.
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
        source: '`|//go:generate' # texts in raw strings, and commands, are not wrapped
      - path: _test\.go
        linters: [lll]
        source: '^[^\t]|<value>' # within raw strings; XML as it is sent
      - path: _test\.go
        linters: [noctx, unparam, bodyclose, errcheck, errorlint, gocritic, misspell, sloglint]
      # Raft still sends the fields that it calls deprecated, so that the transport must carry them.
      - path: cluster/
        text: "SA1019.*raft\\."

formatters:
  enable: [gofmt, goimports]
