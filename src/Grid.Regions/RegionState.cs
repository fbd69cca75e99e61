using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Following.Links;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>The <see cref="FollowLink.SourceState"/> of a link to another Grid. Persisted as JSON: never change the meaning of a name.</summary>
internal sealed record RegionState
{
    /// <summary>This cluster's <see cref="RegionDescription.BranchId"/> when its shards were last known to agree with each other.</summary>
    public long BranchId { get; init; }

    /// <summary>The other cluster's highest known epoch. A promotion must pass it in the shards that have no position.</summary>
    public long OtherEpoch { get; init; }

    /// <summary>On a former source, the attempt by which a follower has taken over, or is taking over.</summary>
    public SwitchAttempt? Successor { get; init; }

    /// <summary>Whether the keyspaces are frozen, and the successor has yet to report the outcome.</summary>
    public bool IsFrozen { get; init; }

    /// <summary>The first positions of the reverse link: on the follower until it has sent them, then on the former source.</summary>
    public byte[][]? Seeds { get; init; }

    /// <summary>Returns a link's state, which is empty for another kind of source.</summary>
    public static RegionState Of(FollowLink link) => link.SourceState.Length > 0 && link.Source.StartsWith(RegionUrl.Plain, StringComparison.Ordinal)
        ? JsonSerializer.Deserialize(link.SourceState, RegionJson.Default.RegionState)!
        : new();

    public string ToJson() => JsonSerializer.Serialize(this, RegionJson.Default.RegionState);
}

[JsonSerializable(typeof(RegionState))]
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
internal sealed partial class RegionJson : JsonSerializerContext;
