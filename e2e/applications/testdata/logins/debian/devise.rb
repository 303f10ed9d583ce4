# Rails with Devise's own controllers and redis-actionpack.

ENV["RAILS_ENV"] = "production"
ENV["DATABASE_URL"] = "sqlite3:#{ENV.fetch("TMPDIR")}/users.db"
%w[rails active_support/all active_record/railtie action_controller/railtie action_view/railtie
   bcrypt devise puma rack/handler/puma redis-actionpack].each { require _1 }

class Shop < Rails::Application
  config.root = ENV.fetch("TMPDIR")
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = "only-for-tests"
  config.logger = Logger.new($stderr)
  config.log_level = :warn
  config.session_store :redis_store, expire_after: 30.minutes,
                                     servers: [{ url: ENV.fetch("REDIS_URL"), namespace: "session", timeout: 60 }]
end

require "devise/orm/active_record"
Shop.config.after_initialize do
  class User < ActiveRecord::Base
    connection.create_table(:users) { |table| table.string :email, :encrypted_password }
    devise :database_authenticatable
  end

  class ApplicationController < ActionController::Base
    def page = render(json: { user: current_user&.email })
  end
end

Shop.routes_reloader.paths << File.join(__dir__, "devise_routes.rb")
Shop.initialize!

# Sessions are bound to the salt, so it is the same in all processes.
User.create!(email: "ann@example.com",
             encrypted_password: BCrypt::Engine.hash_secret("correct-horse", "$2a$04$#{"." * 22}"))
Rack::Handler::Puma.run(Rails.application, Host: "127.0.0.1", Port: ENV.fetch("PORT"), Silent: true)
