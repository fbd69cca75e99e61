namespace Grid.Cluster.Tests.Embedding.Table;

internal enum GridForm
{
    HostBuilder,
    SiloBuilder,
    Separate,
}

internal enum ContainerKind
{
    Default,
    Autofac,
    Windsor,
}

/// <summary>What an application does before its silo's turn. A migration must end before the silo starts.</summary>
internal enum EarlyCall
{
    None,
    BeforeRun,
    InHostedService,
    InStartupTask,
    BackgroundCallThenMigration,
    BackgroundCallThenSlowMigration,
    MigrationWithEntityCache,
    OnlyMigrationWithEntityCache,
    KeyRingThenMigration,
    HybridCacheThenMigration,
    FailedCallThenMigration,
    AwaitedCallOfEarlierService,
    OnlyMigrationThatJoins,
}

/// <summary>One way to host a silo.</summary>
internal sealed record HostingRow(GridForm Form, bool HasOwnClustering, ContainerKind Container, EarlyCall Call)
{
    public static HostingRow[] All { get; } =
    [
        .. from call in Enum.GetValues<EarlyCall>()
           from form in Enum.GetValues<GridForm>()
           from hasOwnClustering in (bool[])[false, true]
           from container in Enum.GetValues<ContainerKind>()
           where container != ContainerKind.Windsor || form == GridForm.Separate
           select new HostingRow(form, hasOwnClustering, container, call),
    ];

    /// <summary>The value of <c>Silo:StartMode</c> that the program needs, or null for the default.</summary>
    public string? StartMode => Call switch
    {
        EarlyCall.FailedCallThenMigration or EarlyCall.BackgroundCallThenMigration or EarlyCall.BackgroundCallThenSlowMigration => "Host",
        EarlyCall.OnlyMigrationThatJoins => "FirstCall",
        _ => null,
    };

    public override string ToString() => $"{Call}/{Form}/{(HasOwnClustering ? "OwnClustering" : "Embedded")}/{Container}";
}
