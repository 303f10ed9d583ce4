Shop.routes.draw do
  devise_for :users
  root "application#page"
end
