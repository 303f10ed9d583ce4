# Prints stored sessions as Ruby writes them, one a line: a name, paths, and the value in hex; see owner_test.go.
require 'set'
require 'zlib'
module ActiveSupport; module Cache; class Entry; def initialize(v) = @value = v; end; end; end
Point = Struct.new(:x, :y)
class Sub < Hash; end
class Dumped; def marshal_dump = ['a', 1.5]; def marshal_load(_) = nil; end
def show(name, path, value) = puts("ruby-#{name} #{path} #{value.unpack1('H*')}")
key = [42]
shared = 'again'
session = {
  'at' => Time.at(1_797_560_333, 123_456, :usec), 'f' => 1.5, 'big' => 2**70, 'minus' => -300, 'd' => Dumped.new, 's' => Set[1, 'é'],
  'p' => Point.new(1, 'y'), 're' => /a+/i, 'c' => String, 'sub' => Sub[1, 2], 'default' => Hash.new(5), 'binary' => "\xff".b, sym: :sym,
  'twice' => [shared, shared, :sym], 'later' => key, 'warden.user.user.key' => [key, '$2a$04$Bze0unWj1BMjX/7RAeMYoO']
}
dumped = Marshal.dump(session)
show('devise', '-,later.0,twice.1=again,twice.2=sym,big=1180591620717411303424,minus=-300', dumped)
show('warden', '-', Marshal.dump({ 'warden.user.default.key' => 42 }))
show('empty', '-=', Marshal.dump({}))
show('rails', '-', Marshal.dump(ActiveSupport::Cache::Entry.new(session)))
show('rails-packed', '-', Marshal.dump(ActiveSupport::Cache::Entry.new(Zlib::Deflate.deflate(dumped))))
header = ->(type) { "\x00\x11".b + [type, -1.0, -1].pack('CEl<') } # activesupport/lib/active_support/cache/coder.rb
show('rails-7.1', '-', header[0x01] + dumped)
show('rails-7.1-packed', '-', header[0x81] + Zlib::Deflate.deflate(dumped))
