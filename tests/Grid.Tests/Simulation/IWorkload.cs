namespace Grid.Tests.Simulation;

/// <summary>Calls that a plan adds to those of its clients, with the checks of their outcomes.</summary>
internal interface IWorkload
{
    /// <summary>Whether every call has ended.</summary>
    bool IsIdle { get; }

    /// <summary>Checks the outcomes. The cluster has settled, and every shard has a copy.</summary>
    void Check();
}
