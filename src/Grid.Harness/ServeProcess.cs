using System.CommandLine;
using Grid.Harness.Chaos.Delivery;
using Grid.Harness.Databases;
using Grid.Harness.Processes;
using Grid.Server.Programs;
using Grid.Server.Serving;

namespace Grid.Harness;

/// <summary>The standalone silos of a run. They are <c>grid serve</c>, unless they need code of the harness.</summary>
internal static class ServeProcess
{
    /// <summary>Returns the words that start a silo.</summary>
    /// <param name="needsHarness">Whether the silo has the consumers, backing stores or procedures of this program.</param>
    public static string[] CommandOf(bool needsHarness) =>
        [.. needsHarness ? OwnProgram.Command() : BundledProgram.Find(BundledProgram.Grid), ServeCommand.Name];

    /// <summary>Creates this program's <c>serve</c>: that of <c>grid</c>, with options that add consumers and backing stores.</summary>
    public static Command CreateCommand()
    {
        Option<string?> consumers = new(ConsumerSettings.OptionName);
        Option<string?> database = new(HarnessDatabase.OptionName);
        Command serve = ServeCommand.Create(parsed => Extension(parsed.GetValue(consumers), parsed.GetValue(database)));
        serve.Add(consumers);
        serve.Add(database);
        return serve;
    }

    private static Action<ISiloBuilder>? Extension(string? consumers, string? database)
    {
        Action<ISiloBuilder>? extend = consumers is null ? null : ConsumerSettings.Parse(consumers).AddTo;
        if (database is not null)
            extend += silo => HarnessDatabase.AddStores(silo.Services, database);
        return extend;
    }
}
