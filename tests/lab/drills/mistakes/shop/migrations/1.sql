create table customers (id serial primary key, email text unique);
create table orders (id serial primary key, customer int references customers on delete cascade, total int, note text);
create index on orders (customer);
insert into customers (email) select n || '@planted.example' from generate_series(1, 1000) n;
insert into orders (customer, total) select n % 1000 + 1, n from generate_series(1, 10000) n;
