//! The console's HTTP server.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use hyper::header::{self, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use sha2::{Digest as _, Sha256};
use tokio::net::TcpListener;

use super::board::Board;

pub(super) struct Server {
    pub token: String,
    pub page: String,
    pub board: Board,
}

impl Server {
    pub(super) async fn serve(self: Arc<Self>, listener: TcpListener) {
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                tokio::time::sleep(Duration::from_secs(1)).await;
                continue;
            };
            let server = Arc::clone(&self);
            let service = service_fn(move |request| ready(Ok::<_, Infallible>(server.respond(&request))));
            tokio::spawn(
                http1::Builder::new()
                    .timer(TokioTimer::new())
                    .serve_connection(TokioIo::new(stream), service),
            );
        }
    }

    fn respond<B>(&self, request: &Request<B>) -> Response<String> {
        let refusal = |status, text: &str| (status, "text/plain", format!("{text}\n"));
        let host =
            request.headers().get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        // Another name would be DNS rebinding. The port can differ behind an SSH tunnel.
        let is_loopback = matches!(host.split(':').next(), Some("127.0.0.1" | "localhost"));
        let token = request.uri().query().and_then(|query| query.strip_prefix("token=")).unwrap_or_default();
        // The time that a comparison of digests takes reveals nothing about the token.
        let is_allowed = is_loopback && Sha256::digest(token) == Sha256::digest(&self.token);
        let (status, content_type, body) = match request.uri().path() {
            _ if !is_allowed => {
                refusal(StatusCode::FORBIDDEN, "Open the URL that `hacluster console` printed.")
            }
            _ if request.method() != Method::GET => {
                refusal(StatusCode::METHOD_NOT_ALLOWED, "The console is read-only.")
            }
            "/" => (StatusCode::OK, "text/html; charset=utf-8", self.page.clone()),
            "/state" => (StatusCode::OK, "application/json", self.board.read()),
            _ => refusal(StatusCode::NOT_FOUND, "Not found."),
        };
        let mut response = Response::new(body);
        *response.status_mut() = status;
        let headers = [
            (header::CONTENT_TYPE, content_type),
            (header::CACHE_CONTROL, "no-store"),
            (header::REFERRER_POLICY, "no-referrer"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::X_FRAME_OPTIONS, "DENY"),
        ];
        response.headers_mut().extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reads_with_the_token_and_a_loopback_name_are_served() {
        let server = Server { token: "abc".to_owned(), page: String::new(), board: Board::default() };
        for (method, host, path, status) in [
            ("GET", "127.0.0.1:80", "/?token=abc", 200),
            ("GET", "localhost:9", "/state?token=abc", 200),
            ("GET", "localhost", "/state", 403),
            ("GET", "localhost", "/?token=ab", 403),
            ("GET", "localhost.example.org", "/?token=abc", 403),
            ("POST", "localhost", "/state?token=abc", 405),
            ("GET", "localhost", "/../secrets.toml?token=abc", 404),
        ] {
            let request = Request::builder().method(method).uri(path).header("host", host).body(()).unwrap();
            assert_eq!(server.respond(&request).status(), status, "{method} {host}{path}");
        }
    }
}
