using System.Text;
using Grid.Server;
using Grid.Server.Commands.Entries;
using Xunit;

namespace Grid.Tests.Server;

/// <summary>Tests how <c>grid set KEY -</c> reads standard input.</summary>
public sealed class SetCommandTests
{
    [Fact]
    public async Task Digits_are_read_as_get_writes_them_and_anything_else_as_it_is()
    {
        byte[] digits = await ReadAsync("0aff\n", hex: true), text = await ReadAsync("0aff\n", hex: false);
        Assert.Equal([0x0A, 0xFF], digits);
        Assert.Equal("0aff\n", Encoding.UTF8.GetString(text));
        CommandException refused = await Assert.ThrowsAsync<CommandException>(static () => ReadAsync("word", hex: true));
        Assert.Equal(ExitCode.Usage, refused.ExitCode);
    }

    private static Task<byte[]> ReadAsync(string input, bool hex) => SetCommand.ReadAsync(new MemoryStream(Encoding.UTF8.GetBytes(input)), hex, TestContext.Current.CancellationToken);
}
