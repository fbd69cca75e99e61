namespace Grid.Commands.Transactions;

/// <summary>The limits of one call that an operator can change.</summary>
/// <param name="MaxKeys">The keys that it can open.</param>
/// <param name="MaxCommands">The commands that it can run, including nested ones.</param>
/// <param name="MaxSteps">The work that it can report to <see cref="Transaction.Spend"/>.</param>
internal readonly record struct CallLimits(int MaxKeys, int MaxCommands, long MaxSteps)
{
    public static CallLimits Default { get; } = new(MaxKeys: 1_000_000, MaxCommands: 10_000_000, MaxSteps: 50_000_000);
}
