# group_jobs.rb - Sidekiq's part in test_group_applications.py, which describes the reports. Sidekiq loads this file.
require "sidekiq/api"
require "./sidekiq_settings"

WAY = File.basename(Dir.pwd)

def report(kind, *numbers)
  File.write("sidekiq.#{kind}", numbers.map { |number| "#{number}\n" }.join, mode: "a")
end

class Job
  include Sidekiq::Worker

  def perform(number)
    report("done", number)
  end
end

def produce
  (1..).each do |number|
    sleep 0.2
    break if File.exist?("stop")
    Job.set(queue: "#{WAY}-stored").perform_async(number)
    report("stored", number)
    Job.set(queue: WAY).perform_async(number)
    report("sent", number)
  rescue Redis::BaseError => error
    warn error.inspect
  end
  report("found", *Sidekiq::Queue.new("#{WAY}-stored").map { |job| job.args.first })
end

Sidekiq.configure_server { |config| config.on(:startup) { Thread.new { produce } } }
