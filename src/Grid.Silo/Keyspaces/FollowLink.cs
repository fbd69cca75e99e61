using Grid.Following.Links;

namespace Grid.Silo.Keyspaces;

/// <summary>The stored phase of a link. Persisted: never reuse a value.</summary>
internal enum FollowPhase
{
    /// <summary>The keyspaces are read-only, and a runner applies the source's changes.</summary>
    Following = 0,

    /// <summary>The keyspaces are read-only, and the link has stopped at an error that a retry cannot fix.</summary>
    Failed = 1,

    /// <summary>The promotion is decided, and a runner completes it.</summary>
    Promoting = 2,

    /// <summary>The keyspaces are writable, and a runner notifies the former source.</summary>
    Promoted = 3,

    /// <summary>The removal is decided, and a runner completes it.</summary>
    Stopping = 4,

    /// <summary>The keyspaces are read-only, so that their entries can be counted before the link replaces them. No runner starts.</summary>
    Pending = 5,
}

/// <summary>A link in the metadata store. Persisted: never reuse a field ID or change its meaning.</summary>
/// <remarks>The setters are for serializers. A change creates a new instance.</remarks>
[GenerateSerializer, Alias("Grid.FollowLink")]
internal sealed record FollowLink : ILink
{
    [Id(0)] public string Name { get; set; } = "";

    /// <summary>A random ID that distinguishes the link from earlier ones with its name. It never leaves the silos.</summary>
    [Id(1)] public string Token { get; set; } = "";

    /// <summary>The source's URL, without credentials.</summary>
    [Id(2)] public string Source { get; set; } = "";

    /// <summary>The keyspaces of this cluster that the link writes.</summary>
    [Id(3)] public List<string> Keyspaces { get; set; } = [];

    /// <summary>The options that the source's check returned.</summary>
    [Id(4)] public Dictionary<string, string> Options { get; set; } = [];

    /// <summary>Credentials and certificates, encrypted from format level 4. They must not appear in any message.</summary>
    [Id(5)] public Dictionary<string, string> Secrets { get; set; } = [];

    [Id(6)] public FollowPhase Phase { get; set; }

    /// <summary>False while the keyspaces do not hold a complete state of the source. They then reject reads.</summary>
    [Id(7)] public bool IsComplete { get; set; }

    /// <summary>The number of the latest runner, which is the version of the settings that started it.</summary>
    [Id(8)] public long Run { get; set; }

    /// <summary>Text that the source keeps across runs. Status does not show it.</summary>
    [Id(9)] public string SourceState { get; set; } = "";

    /// <summary>The reason for <see cref="FollowPhase.Failed"/>.</summary>
    [Id(10)] public string Error { get; set; } = "";

    /// <summary>Whether the promotion was forced.</summary>
    [Id(11)] public bool IsForced { get; set; }

    /// <summary>The silo of the latest runner. It keeps the link for as long as it is active.</summary>
    [Id(12)] public string Silo { get; set; } = "";

    /// <summary>Whether the incomplete keyspaces were complete and are being updated in place, so that a forced promotion can keep them.</summary>
    [Id(13)] public bool IsRepairing { get; set; }

    /// <summary>Increases with each sync, also from one link to the next with the same name.</summary>
    [Id(14)] public long SyncNumber { get; set; }

    /// <summary>The ID of the request that started or last updated the link. A silo of 0.3.0 drops it when it changes a link.</summary>
    [Id(15)] public string? RequestId { get; set; }

    /// <summary>False while the link waits for an operator.</summary>
    internal bool NeedsRunner => Phase is not (FollowPhase.Failed or FollowPhase.Pending);

    /// <summary>Returns the name only, because a record would print its secrets.</summary>
    public override string ToString() => Name;
}
