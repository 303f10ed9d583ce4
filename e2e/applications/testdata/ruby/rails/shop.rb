# A Rails application whose sessions, cache and Rack::Attack counters share one Redis URL.

ENV["RAILS_ENV"] = "production"
require "rails"
require "action_controller/railtie"
require "active_support/all"
require "puma"
require "rack/attack"
require "rack/handler/puma"
require "redis-actionpack"
require "warden"

class Shop < Rails::Application
  config.eager_load = false
  config.secret_key_base = "only-for-tests"
  config.logger = Logger.new($stderr)
  config.cache_store = :redis_cache_store, { url: ENV.fetch("REDIS_URL"), read_timeout: 60 }
  config.session_store :redis_store, expire_after: 30.minutes,
                                     servers: [{ url: ENV.fetch("REDIS_URL"), namespace: "session", timeout: 60 }]
  config.middleware.use Warden::Manager
end

Warden::Manager.serialize_into_session { |name| name }
Warden::Manager.serialize_from_session { |name| name }

# Rack::Attack aligns its windows with the Unix epoch. This one ends in an hour, so no test crosses its end.
WINDOW = ENV.fetch("WINDOW_END").to_i
Rack::Attack.throttle("requests", limit: 3, period: WINDOW) { |request| request.ip if request.path == "/limited" }
Rack::Attack.blocklist("probes") do |request|
  request.path == "/guarded" &&
    Rack::Attack::Fail2Ban.filter(request.ip, maxretry: 2, findtime: WINDOW, bantime: 600) { request.params["probe"] }
end

Shop.initialize!

class ShopController < ActionController::Base
  def page = render(json: { user: warden.user })
  def ok = render(plain: "ok")
  def fetch = render(plain: Rails.cache.fetch(params[:key], expires_in: 10.minutes) { params[:value] })

  def login
    warden.set_user(params[:user])
    page
  end

  def logout
    warden.logout
    reset_session
    page
  end

  def write
    Rails.cache.write_multi(request.query_parameters)
    ok
  end

  def evict
    Rails.cache.delete_matched(params[:key])
    ok
  end

  def unban
    Rack::Attack::Fail2Ban.reset(request.ip, findtime: WINDOW)
    ok
  end

  private

  def warden = request.env["warden"]
end

Shop.routes.draw do
  root "shop#page"
  post "login" => "shop#login"
  post "logout" => "shop#logout"
  get "limited" => "shop#ok"
  get "guarded" => "shop#ok"
  post "unban" => "shop#unban"
  post "cache" => "shop#write"
  get "cache/:key" => "shop#fetch"
  delete "cache/:key" => "shop#evict"
end

Rack::Handler::Puma.run(Rails.application, Host: "127.0.0.1", Port: ENV.fetch("PORT"), Silent: true) do |server|
  server.events.on_booted { $stdout.syswrite("ready\n") }
end
