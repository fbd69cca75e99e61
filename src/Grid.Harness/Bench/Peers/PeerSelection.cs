using System.CommandLine;
using Grid.Harness.Bench.Running;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Peers;

/// <summary>The servers that <c>--peers</c> selects.</summary>
/// <param name="Installed">The servers that can be started, in report order.</param>
/// <param name="Missing">The programs that are not installed.</param>
internal sealed record PeerSelection(IReadOnlyList<Peer> Installed, IReadOnlyList<string> Missing)
{
    public static Option<string?> AddOption(Command command, IReadOnlyList<Peer> all)
    {
        string names = string.Join(", ", all.Select(static peer => peer.Name));
        return command.AddOption<string?>("--peers", $"The servers to measure: {names}. Default: all that are installed.")
            .WithHelpName("NAME,...");
    }

    /// <summary>Selects servers, and prints a note about the missing ones.</summary>
    /// <param name="names">The option's value, or null for all servers.</param>
    /// <param name="all">The servers that the benchmark supports.</param>
    /// <exception cref="CommandException">A name is unknown, or names a server that is not installed.</exception>
    public static PeerSelection Choose(string? names, IReadOnlyList<Peer> all)
    {
        IReadOnlyList<Peer> wanted = BenchOptions.Choose("--peers", names, all, static peer => peer.Name);
        IEnumerable<string> programs = wanted.Select(static peer => peer.Program).OfType<string>().Distinct();
        string[] missing = [.. programs.Where(static program => InstalledProgram.Find(program) is null)];
        if (missing.Length > 0)
        {
            string message = $"not found: {string.Join(", ", missing)}. Install the missing servers, or specify their paths, " +
                $"as in {InstalledProgram.VariableOf(missing[0])}=/path/to/{missing[0]}.";
            if (names is not null)
                throw new CommandException(ExitCode.Failed, message);
            Terminal.Note(message);
        }

        return new PeerSelection([.. wanted.Where(peer => peer.Program is null || !missing.Contains(peer.Program))], missing);
    }
}
