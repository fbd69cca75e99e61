using System.Net;

namespace Grid.Server.Backups.Stores;

/// <summary>The error response of an object store, or the default value if there was no response.</summary>
/// <param name="Status">The HTTP status.</param>
/// <param name="Code">The service's error code, or null.</param>
internal readonly record struct StoreError(HttpStatusCode Status, string? Code)
{
    /// <summary>The status of some proxies and compatible servers for a connection that broke during the request.</summary>
    private const HttpStatusCode ClientClosedRequest = (HttpStatusCode)499;

    /// <summary>Whether the same request would fail again.</summary>
    public bool IsRefusal => !HasTransientCode && Status switch
    {
        HttpStatusCode.RequestTimeout or HttpStatusCode.TooManyRequests or ClientClosedRequest => false,
        HttpStatusCode.Conflict => HasPermanentConflictCode,
        HttpStatusCode.NotImplemented => true,
        _ => Status is >= HttpStatusCode.MultipleChoices and < HttpStatusCode.InternalServerError,
    };

    private bool HasTransientCode => Code switch
    {
        // The upload stalled, broke off, or was corrupted in transit.
        "RequestTimeout" or "RequestTimeoutException" or "IncompleteBody" => true,
        "BadDigest" or "XAmzContentSHA256Mismatch" or "Md5Mismatch" or "Crc64Mismatch" => true,

        // The store or its token service is busy.
        "SlowDown" or "Throttling" or "ThrottlingException" or "RequestThrottled" or "RequestLimitExceeded" => true,
        "PriorRequestNotComplete" or "IDPCommunicationError" or "TemporaryRedirect" => true,

        // The next attempt has a new signature, and a workload identity renews its token.
        "RequestTimeTooSkewed" or "RequestExpired" or "ExpiredToken" or "TokenRefreshRequired" => true,
        _ => false,
    };

    /// <summary>Other conflicts are with a concurrent request. These are with a state that only an operator changes.</summary>
    private bool HasPermanentConflictCode => Code is "SnapshotsPresent" or "BlobArchived" or "BlobBeingRehydrated" or "InvalidBlobType"
        || Code?.Contains("Immutable", StringComparison.Ordinal) is true
        || Code?.Contains("ObjectLocked", StringComparison.Ordinal) is true;
}
