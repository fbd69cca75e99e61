using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Keyspaces;

/// <summary>The stored form of the link of Grid.Following, which documents the fields. Never reuse a field ID or change its meaning.</summary>
/// <remarks>Metadata stores keep this type's name and assembly in their JSON, so it cannot move. The setters are for serializers.</remarks>
[GenerateSerializer, Alias("Grid.FollowLink")]
internal sealed record FollowLink
{
    [Id(0)] public string Name { get; set; } = "";

    [Id(1)] public string Token { get; set; } = "";

    [Id(2)] public string Source { get; set; } = "";

    [Id(3)] public List<string> Keyspaces { get; set; } = [];

    [Id(4)] public Dictionary<string, string> Options { get; set; } = [];

    [Id(5)] public Dictionary<string, string> Secrets { get; set; } = [];

    [Id(6)] public FollowPhase Phase { get; set; }

    [Id(7)] public bool IsComplete { get; set; }

    [Id(8)] public long Run { get; set; }

    [Id(9)] public string SourceState { get; set; } = "";

    [Id(10)] public string Error { get; set; } = "";

    [Id(11)] public bool IsForced { get; set; }

    [Id(12)] public string Silo { get; set; } = "";

    [Id(13)] public bool IsRepairing { get; set; }

    [Id(14)] public long SyncNumber { get; set; }

    [Id(15)] public string? RequestId { get; set; }

    /// <summary>Returns the name only, because a record would print its secrets.</summary>
    public override string ToString() => Name;
}
