using Grid.Client.Contracts.Operator;

namespace Grid.Consensus;

/// <summary>An operator's request to rebuild the cluster metadata, or to preview the rebuild. Readers ignore unknown fields.</summary>
/// <param name="ClusterId">The configured cluster ID.</param>
/// <param name="Accept">False for a preview.</param>
internal sealed record RenewalRequest(string ClusterId, bool Accept);

/// <summary>The result of a <see cref="RenewalRequest"/>.</summary>
internal sealed record RenewalReport
{
    /// <summary>The reason why the renewal cannot proceed, or null.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The HOST:PORT silo endpoint with the newest state, if the request should be sent there instead.</summary>
    public string? Better { get; init; }

    /// <summary>The current voters and their health.</summary>
    public RecordsStatus? Keepers { get; init; }

    /// <summary>The number of surviving records.</summary>
    public int Records { get; init; }
}
