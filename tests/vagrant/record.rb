# Evaluates a Vagrantfile without Vagrant. Prints each setting on one line, prefixed with the
# name of its machine.
class Settings < BasicObject
  def initialize(*path) = @path = path

  def method_missing(name, *words, **options, &block)
    return ::Settings.new(*@path, name) if words.empty? && options.empty?

    ::Kernel.puts [*@path, name, *words, *options.flatten].join(" ")
    settings = ::Settings.new(name == :define ? words.first : @path.first)
    block&.call(settings, settings)
  end
end

module Vagrant
  def self.configure(_version) = yield(Settings.new)
end

load ARGV.fetch(0)
