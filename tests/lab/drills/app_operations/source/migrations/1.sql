create table visits (login text default session_user);
