"""Create an empty profile through a director's unix socket."""

import sys
import uuid

import grpc

from twinrail.v1.profile_pb2 import CreateProfileRequest, CreateProfileResponse, Profile
from twinrail.v1.profile_pb2_grpc import ProfileServiceStub


def create_profile(socket: str, name: str) -> Profile:
    # A retry with the same request ID is not applied twice.
    request = CreateProfileRequest(profile_id=name, profile=Profile(), request_id=str(uuid.uuid4()))
    with grpc.insecure_channel(socket, options=[("grpc.default_authority", "localhost")]) as channel:
        response: CreateProfileResponse = ProfileServiceStub(channel).CreateProfile(request, timeout=10)
    return response.profile


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: create_profile.py unix://PATH NAME")
    try:
        print("created", create_profile(sys.argv[1], sys.argv[2]).name)
    except grpc.RpcError as error:
        sys.exit(f"{error.code().name}: {error.details()}")
