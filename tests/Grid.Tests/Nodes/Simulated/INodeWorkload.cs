namespace Grid.Tests.Nodes.Simulated;

/// <summary>The requests of a run of <see cref="NodeCluster"/>, with the checks of their outcomes.</summary>
internal interface INodeWorkload
{
    bool IsIdle { get; }

    /// <summary>Makes requests until the faults end.</summary>
    void Start();

    /// <summary>Checks the copies of a settled cluster.</summary>
    void CheckCopies();
}
