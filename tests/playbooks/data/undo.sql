-- Adds to every_kind.sql the tables that are hard to restore row by row.
create table teams (id serial primary key, name text not null, captain int);
create unique index on teams (lower(name));
create table members (
    id int generated always as identity primary key, email citext unique,
    team int references teams on delete cascade on update cascade
);
alter table teams add foreign key (captain) references members on delete set null;
create table documents (
    id bigserial primary key, author int references members on delete cascade, body text, found boolean default false,
    "100% of $undo$" int generated always as (length(body)) stored, t bytea default '\x00ff'
);
create table events (kind int, ratio float8, payload json default '{"a":  1}', at timestamptz default '2026-01-01');
create table seats (
    id int primary key, place int unique, note text, serial int generated always as identity,
    booked int4range, exclude using gist (booked with &&) deferrable
);
create table audit (id serial primary key, operation text);
create function audit() returns trigger language plpgsql as 'begin insert into public.audit (operation) values (tg_op); return null; end';
create trigger audit after insert or update or delete on teams for each row execute function audit();
create function noise(int) returns text language sql as $$ select string_agg(md5(n::text), '') from generate_series(1, $1 / 32) n $$;

insert into teams (name) select 'Team ' || n from generate_series(1, 20) n;
insert into members (email, team) select n || '@example.org', n % 20 + 1 from generate_series(1, 100) n;
update teams set captain = (select min(id) from members where team = teams.id);
insert into documents (author, body) select n, noise(n * 500) from generate_series(1, 19) n;
insert into events select n % 3, 1 / 3.0 from generate_series(1, 300) n;
insert into seats (id, place, booked) select n, n, int4range(n, n + 1) from generate_series(1, 20) n;
