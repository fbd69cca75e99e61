using Grid.Replication.Time;

namespace Grid.Replication.Primary.Execution;

/// <summary>The replication conditions that a write must meet before it is applied.</summary>
internal interface IWriteAdmission
{
    /// <summary>The size of the log up to which <see cref="HasCapacity"/> returns true and has no effect, until the committed offset changes.</summary>
    long MaxLogBytes { get; }

    /// <summary>Returns whether enough copies are in sync for a replicated write.</summary>
    bool EnoughToWrite(Instant now);

    /// <summary>Returns whether the log can take a write.</summary>
    bool HasCapacity(Instant now);
}
