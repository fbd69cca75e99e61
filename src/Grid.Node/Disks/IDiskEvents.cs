namespace Grid.Node.Disks;

/// <summary>Receives the outcome of each round of the journal writer, on the writer's thread.</summary>
internal interface IDiskEvents
{
    /// <summary>Called when a round has failed.</summary>
    void OnFailed(string reason);

    /// <summary>Called when a round has reached the disk.</summary>
    void OnWritten();
}
