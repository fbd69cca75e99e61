namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>A pending request, which receives its reply when the primary releases it.</summary>
internal sealed class Ticket
{
    public Answer? Answer { get; set; }

    /// <summary>Completes with the encoded reply, for callers that await it.</summary>
    public TaskCompletionSource<byte[]>? Bytes { get; init; }

    public bool IsWaiting => Answer is null;

    public Answer Done => Answer ?? throw new InvalidOperationException("No reply yet.");
}
