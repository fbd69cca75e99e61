using System.Globalization;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <content>Counts consecutive corrupt payloads and falls back to plaintext after three.</content>
public sealed partial class ShardReplica
{
    private const int MaxConsecutiveCorrupt = 3;

    private int _consecutiveCorrupt;
    private long _corruptAtMs;

    /// <summary>
    /// Whether three payloads in a row were corrupt. The replica then requests plaintext, and an operator should investigate. A successful
    /// plaintext sync does not clear the fault, because it says nothing about the cause. The fault clears after
    /// <see cref="ReplicaOptions.FaultedMs"/> of following without corruption, or when <see cref="ReplicaOptions.Capabilities"/> changes.
    /// </summary>
    public bool IsFaulted { get; private set; }

    /// <summary>The error in the latest corrupt payload. Empty unless <see cref="IsFaulted"/> is true.</summary>
    public string Fault { get; private set; } = "";

    /// <summary>Resets the count after a good payload or a period on a stable link.</summary>
    private void EndRow() => _consecutiveCorrupt = 0;

    private void CountCorrupt(string details, Instant now)
    {
        _consecutiveCorrupt++;
        _corruptAtMs = now.MonotonicMs;
        if (!IsFaulted && _consecutiveCorrupt < MaxConsecutiveCorrupt)
            return;
        Fault = details;
        if (IsFaulted)
            return;
        IsFaulted = true;
        _output.Report(ReplicaEvent.Faulted, details);
    }

    /// <summary>Clears an expired fault. Called while the link is stable.</summary>
    private void EndOldFault(Instant now)
    {
        if (!IsFaulted || now.MonotonicMs - _corruptAtMs < _options.FaultedMs)
            return;
        EndFault(string.Create(CultureInfo.InvariantCulture, $"no payload was corrupt for {_options.FaultedMs / 1000.0:0.#} s"));
        _isRenegotiating = true;
    }

    private void EndFault(string why)
    {
        if (!IsFaulted)
            return;
        IsFaulted = false;
        Fault = "";
        EndRow();
        _output.Report(ReplicaEvent.FaultEnded, why);
    }
}
