using System.ComponentModel;
using System.Text.Json.Serialization;
using Grid.Formats.Operations;

namespace Grid.Client.Contracts.Operator;

/// <summary>Controls the links by which the cluster follows other systems. Its key is 0. A rejected request throws <see cref="GridException"/>.</summary>
[Alias("Grid.IFollowGrain")]
internal interface IFollowGrain : IGrainWithIntegerKey
{
    /// <summary>Checks a source, and creates the link unless the request is a dry run or the check finds a problem.</summary>
    [Alias("Follow"), ResponseTimeout("00:02:00")]
    Task<FollowCheck> FollowAsync(FollowRequest request);

    [Alias("GetLinks")]
    Task<FollowStatus[]> GetLinksAsync();

    /// <summary>Compares both sides.</summary>
    [Alias("VerifyLink"), ResponseTimeout("06:01:00")]
    Task<FollowComparison> VerifyLinkAsync(string name);

    /// <summary>Ends a link and makes its keyspaces writable.</summary>
    [Alias("PromoteLink"), ResponseTimeout("06:05:00")]
    Task<FollowOutcome> PromoteLinkAsync(string name, PromoteRequest request);

    /// <summary>Removes a link without contacting its source. If its keyspaces are incomplete and have entries, it needs force.</summary>
    [Alias("StopLink"), ResponseTimeout("00:02:00")]
    Task<FollowOutcome> StopLinkAsync(string name, bool force);
}

/// <summary>A request to follow a source. It is a class, so that <see cref="object.ToString"/> shows no credentials.</summary>
[GenerateSerializer, Immutable, Alias("Grid.FollowRequest")]
internal sealed class FollowRequest
{
    public const string DefaultName = "default";

    [Id(0)] public string Name { get; init; } = DefaultName;

    /// <summary>The source's URL. Its scheme selects the kind of source, and it can include a user and a password.</summary>
    [Id(1)] public string Source { get; init; } = "";

    /// <summary>The keyspaces to follow, in the syntax of the kind of source. Empty selects its default.</summary>
    [Id(2)] public string[] Keyspaces { get; init; } = [];

    /// <summary>Options of the kind of source. Status shows them.</summary>
    [Id(3)] public Dictionary<string, string> Options { get; init; } = [];

    /// <summary>Credentials and certificates, by the names in <see cref="FollowSecrets"/>.</summary>
    [Id(4)] public Dictionary<string, string> Secrets { get; init; } = [];

    /// <summary>Whether the contents of keyspaces that have entries may be replaced.</summary>
    [Id(5)] public bool Replace { get; init; }

    [Id(6)] public bool IsDryRun { get; init; }

    /// <summary>Lets the caller recognize the effect of this request in the status if the reply is lost.</summary>
    [Id(7)] public string Id { get; init; } = Guid.NewGuid().ToString("N");
}

/// <summary>The names of a link's secrets. Certificates and keys are PEM text, because silos cannot read the operator's files.</summary>
internal static class FollowSecrets
{
    public const string User = "user";
    public const string Password = "password";
    public const string Authority = "ca";
    public const string Certificate = "certificate";
    public const string Key = "key";

    /// <summary>Names files on the silos that hold the other secrets. See <see cref="GridSecurityOptions.CredentialsDirectory"/>.</summary>
    public const string Credentials = "credentials";
}

/// <summary>The result of checking a source.</summary>
[GenerateSerializer, Immutable, Alias("Grid.FollowCheck")]
internal sealed record FollowCheck
{
    /// <summary>A description such as "Valkey 9.0.1, standalone".</summary>
    [Id(0)] public string Description { get; init; } = "";

    /// <summary>The keyspaces of this cluster that the link writes.</summary>
    [Id(1)] public string[] Keyspaces { get; init; } = [];

    /// <summary>The reasons why the source cannot be followed, as sentences.</summary>
    [Id(2)] public string[] Problems { get; init; } = [];

    [Id(3)] public string[] Warnings { get; init; } = [];

    /// <summary>The options to store in the link, or null for those of the request.</summary>
    [Id(4)] public Dictionary<string, string>? Options { get; init; }
}

/// <summary>A request to end a link and accept writes. It is a class, so that <see cref="object.ToString"/> shows no credentials.</summary>
[GenerateSerializer, Immutable, Alias("Grid.PromoteRequest")]
internal sealed class PromoteRequest
{
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Whether to proceed without the source, and lose what has not arrived.</summary>
    [Id(0)] public bool Force { get; init; }

    /// <summary>How long a planned promotion may wait for the source, up to 6 hours.</summary>
    [Id(1)] public TimeSpan Timeout { get; init; } = DefaultTimeout;

    /// <summary>The URL at which a source that is a Grid can follow this cluster afterward, or null.</summary>
    [Id(2)] public string? Reverse { get; init; }

    /// <summary>The secrets for <see cref="Reverse"/>.</summary>
    [Id(3)] public Dictionary<string, string> ReverseSecrets { get; init; } = [];
}

/// <summary>The result of promoting or stopping a link.</summary>
/// <param name="Keyspaces">The keyspaces that are now writable.</param>
/// <param name="Notes">Sentences for the operator, such as what may be lost.</param>
[GenerateSerializer, Immutable, Alias("Grid.FollowOutcome")]
internal sealed record FollowOutcome([property: Id(0)] string[] Keyspaces, [property: Id(1)] string[] Notes);

/// <summary>The result of comparing a follower with its source.</summary>
/// <param name="Compared">The number of entries that were compared.</param>
/// <param name="Different">The number of entries or ranges that differ.</param>
/// <param name="Details">Sentences that describe up to 100 differences, and anything that could not be compared.</param>
[GenerateSerializer, Immutable, Alias("Grid.FollowComparison")]
internal sealed record FollowComparison([property: Id(0)] long Compared, [property: Id(1)] long Different, [property: Id(2)] string[] Details);

/// <summary>The state of a link.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[JsonConverter(typeof(JsonStringEnumConverter<FollowState>))]
public enum FollowState
{
    /// <summary>The link is not connected to its source, and is trying to.</summary>
    Connecting = 0,

    /// <summary>The link is copying the source's data.</summary>
    Syncing = 1,

    /// <summary>The link is applying the source's changes.</summary>
    Streaming = 2,

    /// <summary>The link has stopped at something that it cannot apply, and needs an operator.</summary>
    Failed = 3,

    /// <summary>A promotion has begun and will complete.</summary>
    Promoting = 4,

    /// <summary>The keyspaces are writable, and the link remains until it has notified the former source.</summary>
    Promoted = 5,
}

/// <summary>The status of a link by which the cluster follows a source. It has no credentials.</summary>
[GenerateSerializer, Immutable, Alias("Grid.FollowStatus")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record FollowStatus
{
    /// <summary>Gets the link's name.</summary>
    [Id(0)] public string Name { get; init; } = "";

    /// <summary>Gets the source's URL.</summary>
    [Id(1)] public string Source { get; init; } = "";

    /// <summary>Gets the followed keyspaces.</summary>
    [Id(2)] public IReadOnlyList<string> Keyspaces { get; init; } = [];

    /// <summary>Gets the state.</summary>
    [Id(3)] public FollowState State { get; init; }

    /// <summary>Gets whether the keyspaces are complete. Otherwise they reject reads.</summary>
    [Id(4)] public bool IsReadable { get; init; }

    /// <summary>Gets the seconds since the last moment whose changes are known to be applied, or null if that is unknown.</summary>
    [Id(5)] public double? LagSeconds { get; init; }

    /// <summary>Gets the size of the changes that are not applied yet, or null if that is unknown.</summary>
    [Id(6)] public long? LagBytes { get; init; }

    /// <summary>Gets the source's description of the progress.</summary>
    [Id(7)] public string Detail { get; init; } = "";

    /// <summary>Gets the reason why the link is not running, or null.</summary>
    [Id(8)] public string? Error { get; init; }

    /// <summary>Gets the silo that runs the link, or null if none responded.</summary>
    [Id(9)] public string? Silo { get; init; }

    /// <summary>Gets the link's options.</summary>
    [Id(10)] public IReadOnlyDictionary<string, string> Options { get; init; } = new Dictionary<string, string>();

    /// <summary>Gets a number that changes whenever a sync makes the keyspaces incomplete.</summary>
    [Id(11)] internal long SyncNumber { get; init; }

    /// <summary>Gets the ID of the request that started or last updated the link, or null if that is unknown.</summary>
    [Id(12)] internal string? RequestId { get; init; }

    /// <summary>Gets whether the link belongs to a restore that is running or was interrupted.</summary>
    internal bool IsRestore => RestoreLinkName.Matches(Name);
}
