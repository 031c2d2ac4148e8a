sources:
  open: &nav {url: "${MOCK_URL}/nav", price: $.nav, pair: OPEN-USD, halt_if: $.status != open}
  closed: &closed {url: "${MOCK_URL}/closed", price: $.nav, pair: EUR-USD, halt_if: $.status != open}
  flag: {<<: *closed, pair: FLAG-USD, halt_if: $.halted, max_halt: 3d}
  code: {<<: *closed, pair: CODE-USD, halt_if: $.code == 2}
  fund: {<<: *nav, pair: FUND-EUR}
  typo: {<<: *nav, pair: TYPO-USD, halt_if: $.state != open}
pairs:
  OPEN-USD: {sources: [open]}
  EUR-USD: {sources: [closed]}
  FLAG-USD: {sources: [flag]}
  CODE-USD: {sources: [code]}
  FUND-USD: {sources: [fund:EUR]} # its leg is halted
  TYPO-USD: {sources: [typo]} # a missing field is a failure, not a halt
