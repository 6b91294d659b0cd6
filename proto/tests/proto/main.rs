//! Tests of the public messages and their conversions.

mod grpc_golden;
mod grpc_refusals;
mod grpc_round_trip;
