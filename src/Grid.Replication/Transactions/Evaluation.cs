using Grid.Commands;
using Grid.Commands.Transactions;

namespace Grid.Replication.Transactions;

/// <summary>A command's evaluation, while its transaction is open.</summary>
internal readonly ref struct Evaluation(Transaction transaction, ReadOnlySpan<byte> reply, LimitExemption exemption)
{
    public Transaction Transaction { get; } = transaction;

    public ReadOnlySpan<byte> Reply { get; } = reply;

    public LimitExemption Exemption { get; } = exemption;
}
