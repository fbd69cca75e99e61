namespace Grid.Commands.Transactions;

/// <summary>A run of a call's code that waits at each miss instead of starting over. It only finds the keys that the call needs.</summary>
/// <remarks>
/// Each step is a void evaluation with a new transaction, so a scout doesn't see the writes of its earlier steps. It may therefore fetch
/// the wrong keys, but it can't affect a result.
/// </remarks>
internal interface IScout
{
    /// <summary>Whether a step runs code that Grid can't interrupt, so that it must not use a shared thread.</summary>
    bool CanBlock => false;

    /// <summary>Runs until the next miss.</summary>
    /// <returns>False if the scout has ended.</returns>
    bool TryAdvance();

    /// <summary>Reports that no further step follows. A call that fails doesn't report it.</summary>
    void Abandon()
    {
    }
}
