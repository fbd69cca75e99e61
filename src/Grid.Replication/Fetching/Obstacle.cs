using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Replication.Fetching;

/// <summary>The reason why an operation is not executed now. It has no effect.</summary>
/// <remarks>
/// A <em>deferral</em> makes the client park the operation and send it again until its deadline. The shard keeps nothing of it, so it holds
/// up no other reply of its batch, and a failover needs no care. It has the status that clients of all versions treat in this way.
/// </remarks>
/// <param name="Status">The status of the result.</param>
/// <param name="Reason">The value of the result.</param>
/// <param name="RetryMs">The delay that a deferral suggests, which is at least 1.</param>
internal readonly record struct Obstacle(OperationStatus Status, byte[] Reason, int RetryMs = 0)
{
    public const int MaxRetryMs = 30;

    public bool IsDeferral => Status == OperationStatus.NotEnoughReplicas;

    public static Obstacle Deferral(string reason, int retryMs) =>
        new(OperationStatus.NotEnoughReplicas, Encoding.UTF8.GetBytes(reason), retryMs);

    /// <summary>Creates a failure from an error that starts with its code.</summary>
    public static Obstacle Error(string error) => new(OperationStatus.Invalid, Encoding.UTF8.GetBytes(error));

    /// <summary>Creates the only result after which the operation may have an effect.</summary>
    public static Obstacle Indeterminate(string reason) => new(OperationStatus.Indeterminate, Encoding.UTF8.GetBytes(reason));

    public static Obstacle NoCapacity(string reason) => new(OperationStatus.Overloaded, Encoding.UTF8.GetBytes(reason));

    /// <summary>
    /// Returns whether an encoded result is a deferral. A write that lacks replicas gets the same status without any field.
    /// </summary>
    public static bool IsDeferralAt(ReadOnlySpan<byte> result) => result is [(byte)OperationStatus.NotEnoughReplicas, not 0, ..];

    public void Write(PooledBuffer reply) =>
        new OperationResult { Status = Status, HasValue = true, Value = Reason, Number = RetryMs }.Write(reply);
}
