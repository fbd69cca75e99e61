using Grid.Client.Contracts.Operator;

namespace Grid.Following.Links;

/// <summary>A link by which keyspaces follow a source. A change creates a new instance; do not modify the collections.</summary>
internal sealed record FollowLink
{
    public string Name { get; init; } = "";

    /// <summary>A random ID that distinguishes the link from earlier ones with its name. Only its runners know it.</summary>
    public string Token { get; init; } = "";

    /// <summary>The source's URL, without credentials.</summary>
    public string Source { get; init; } = "";

    /// <summary>The keyspaces of this cluster that the link writes.</summary>
    public List<string> Keyspaces { get; init; } = [];

    /// <summary>The options that the source's check returned.</summary>
    public Dictionary<string, string> Options { get; init; } = [];

    /// <summary>Credentials and certificates, encrypted from format level 4. They must not appear in any message.</summary>
    public Dictionary<string, string> Secrets { get; init; } = [];

    public FollowPhase Phase { get; init; }

    /// <summary>False while the keyspaces do not hold a complete state of the source. They then reject reads.</summary>
    public bool IsComplete { get; init; }

    /// <summary>The number of the latest runner, which is the version of the settings that started it.</summary>
    public long Run { get; init; }

    /// <summary>Text that the source keeps across runs. Status does not show it.</summary>
    public string SourceState { get; init; } = "";

    /// <summary>The reason for <see cref="FollowPhase.Failed"/>.</summary>
    public string Error { get; init; } = "";

    /// <summary>Whether the promotion was forced.</summary>
    public bool IsForced { get; init; }

    /// <summary>The silo of the latest runner. It keeps the link for as long as it is active.</summary>
    public string Silo { get; init; } = "";

    /// <summary>Whether the incomplete keyspaces were complete and are being updated in place, so that a forced promotion can keep them.</summary>
    public bool IsRepairing { get; init; }

    /// <summary>Increases with each sync, also from one link to the next with the same name.</summary>
    public long SyncNumber { get; init; }

    /// <summary>The ID of the request that started or last updated the link.</summary>
    public string? RequestId { get; init; }

    /// <summary>False while the link waits for an operator.</summary>
    public bool NeedsRunner => Phase is not (FollowPhase.Failed or FollowPhase.Pending);

    /// <summary>Returns the name only, because a record would print its secrets.</summary>
    public override string ToString() => Name;
}
