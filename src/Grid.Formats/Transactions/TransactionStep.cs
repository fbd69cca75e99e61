using Grid.Formats.Mutations;

namespace Grid.Formats.Transactions;

/// <summary>The step of a transaction that a change in a log records.</summary>
internal enum TransactionStepKind
{
    None,

    /// <summary>A participant stores a <see cref="PrepareRecord"/>.</summary>
    Prepare,

    /// <summary>The home commits, and stores a <see cref="DecisionRecord"/>.</summary>
    Decision,

    /// <summary>A participant deletes its prepare record. If the transaction has committed, the mutation also has its changes.</summary>
    Resolution,
}

/// <summary>Recognizes the steps of transactions for the readers of a log.</summary>
internal static class TransactionStep
{
    /// <summary>Classifies a change. The result is valid only if the change is in the staging keyspace.</summary>
    public static TransactionStepKind KindOf(in KeyChange change, out TransactionId id)
    {
        if (!TransactionId.TryReadKey(change.Key, out TransactionRecordKind record, out id))
            return TransactionStepKind.None;
        return (record, change.Kind) switch
        {
            (TransactionRecordKind.Prepare, KeyChangeKind.Set) => TransactionStepKind.Prepare,
            (TransactionRecordKind.Prepare, KeyChangeKind.Delete) => TransactionStepKind.Resolution,
            (TransactionRecordKind.Decision, KeyChangeKind.Set) => TransactionStepKind.Decision,
            _ => TransactionStepKind.None,
        };
    }
}
