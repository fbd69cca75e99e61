using System.Text.Json.Serialization;
using Grid.Admin.Data;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Silo;

namespace Grid.Admin;

/// <summary>The JSON serialization context of the admin API.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(Overview))]
[JsonSerializable(typeof(ShardStatus))]
[JsonSerializable(typeof(IReadOnlyList<SiloSamples>))]
[JsonSerializable(typeof(EventPage))]
[JsonSerializable(typeof(KeyspacePage))]
[JsonSerializable(typeof(TransactionReport))]
[JsonSerializable(typeof(KeyActivity))]
[JsonSerializable(typeof(QueueReport[]))]
[JsonSerializable(typeof(DeadLetterPage))]
[JsonSerializable(typeof(ShownSubscription[]))]
[JsonSerializable(typeof(JobPage))]
[JsonSerializable(typeof(DataRequest))]
[JsonSerializable(typeof(SearchResult))]
[JsonSerializable(typeof(ShownEntry))]
[JsonSerializable(typeof(Listed<ShownConsumer>))]
[JsonSerializable(typeof(LargestKeys))]
[JsonSerializable(typeof(QueryPlan))]
[JsonSerializable(typeof(IReadOnlyList<KeyspaceIndex>))]
[JsonSerializable(typeof(MoveRequest))]
[JsonSerializable(typeof(DrainRequest))]
[JsonSerializable(typeof(LossRequest))]
[JsonSerializable(typeof(MoveProgress))]
[JsonSerializable(typeof(LossReport))]
[JsonSerializable(typeof(RecoveryState))]
[JsonSerializable(typeof(RecoveryRequest))]
[JsonSerializable(typeof(GridRenewalPlan))]
[JsonSerializable(typeof(IReadOnlyList<GridShardLoss>))]
[JsonSerializable(typeof(FollowStatus[]))]
[JsonSerializable(typeof(NewLinkRequest))]
[JsonSerializable(typeof(LinkRequest))]
[JsonSerializable(typeof(FollowCheck))]
[JsonSerializable(typeof(FollowComparison))]
[JsonSerializable(typeof(FollowOutcome))]
[JsonSerializable(typeof(ActionAnswer))]
[JsonSerializable(typeof(ApiError))]
internal sealed partial class AdminJson : JsonSerializerContext;

/// <summary>An error response.</summary>
internal sealed record ApiError(string Error);

/// <summary>The result of an action. <see cref="Problem"/> is null on success.</summary>
internal sealed record ActionAnswer(string? Problem)
{
    /// <summary>The part of the expected effect that a successful action does not have.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Warning { get; init; }

    /// <summary>Whether the action was refused because of its consequences, which a forced request accepts.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool CanForce { get; init; }
}

/// <summary>A request to advance the move of a shard's primary to a silo by one step.</summary>
/// <remarks>In all requests, the shard is nullable so that an omitted value is not mistaken for shard 0.</remarks>
internal sealed record MoveRequest(int? Shard, string Silo);

/// <summary>A request to start or cancel draining a silo.</summary>
internal sealed record DrainRequest(string Silo, bool Draining = false, bool Force = false);

/// <summary>A request to plan or accept the data loss of a shard.</summary>
internal sealed record LossRequest(int? Shard);

/// <summary>What the page needs to offer a renewal when the overview is unavailable.</summary>
internal sealed record RecoveryState(bool IsQuorumLost, bool Actions, bool ActionsNeedToken);

/// <summary>A request for a step of a recovery. Only the step that accepts losses has shards.</summary>
internal sealed record RecoveryRequest(int[]? Shards)
{
    public override string ToString() => Shards is null ? "no arguments" : $"shards {string.Join(", ", Shards)}";
}
