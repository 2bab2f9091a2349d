alter table shop_order add amount int;
