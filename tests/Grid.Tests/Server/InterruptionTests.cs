using System.Runtime.InteropServices;
using Grid.Server.Terminals;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>Tests how commands handle signals.</summary>
public sealed class InterruptionTests
{
    /// <summary>
    /// Both the shell and the kernel send SIGHUP when a terminal closes. If the second signal forced an exit, this process would end.
    /// </summary>
    [Fact]
    public void The_end_of_a_terminal_lets_a_command_take_away_what_it_has_started()
    {
        using Interruption interruption = new();
        foreach (PosixSignal reported in new[] { PosixSignal.SIGHUP, PosixSignal.SIGHUP })
        {
            PosixSignalContext signal = new(reported);
            interruption.OnSignal(signal);
            Assert.True(signal.Cancel);
            Assert.True(interruption.Token.IsCancellationRequested);
        }
    }
}
