using Grid.Client.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Without the checks, these tests end their process with a stack overflow.</summary>
public sealed class OrleansNestingTests
{
    private const int SmallStack = 512 << 10;
    private const int LargeStack = 256 << 20;

    private static readonly Serializer Plain =
        new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>();

    private static readonly Form<List<object>> Chains = new OrleansGridSerializer(static () => Plain).FormOf<List<object>>();

    [Fact]
    public void A_long_chain_is_refused_on_a_small_stack_and_is_complete_on_a_large_one()
    {
        List<object> chain = ChainOf(100_000);
        byte[] stored = [];
        int length = 0;

        Assert.IsType<NotSupportedException>(Run(SmallStack, () => Chains.Encode(chain)));
        Assert.Null(Run(LargeStack, () => stored = Chains.Encode(chain)));
        Assert.IsType<NotSupportedException>(Run(SmallStack, () => Chains.Read(stored)));
        Assert.Null(Run(LargeStack, () => length = LengthOf(Chains.Read(stored))));
        Assert.Equal(100_000, length);
    }

    [Fact]
    public void No_length_of_a_chain_overflows_the_stack()
    {
        for (int length = 100; length < 5000; length += 50)
        {
            List<object> chain = ChainOf(length);
            byte[] stored = [];
            Assert.Null(Run(LargeStack, () => stored = Chains.Encode(chain)));

            Assert.True(Run(SmallStack, () => Chains.Encode(chain)) is null or NotSupportedException);
            Assert.True(Run(SmallStack, () => Chains.Read(stored)) is null or NotSupportedException);
        }
    }

    [Fact]
    public void Objects_that_never_end_are_refused()
    {
        byte[] headers = [.. Enumerable.Repeat((byte)0x20, 1_000_000)];

        Assert.IsType<NotSupportedException>(Run(SmallStack, () => Chains.Read(headers)));
    }

    [Fact]
    public void The_small_buffers_change_no_byte()
    {
        IEnumerable<string> texts = Enumerable.Range(0, 1000).Select(static length => new string('x', length));
        List<object> parts = [new string('ä', 100_000), new byte[100_000], .. texts];

        Assert.Equal(Plain.SerializeToArray(parts), Chains.Encode(parts));
    }

    private static List<object> ChainOf(int length) =>
        Enumerable.Range(1, length - 1).Aggregate(new List<object>(), static (next, _) => [next]);

    private static int LengthOf(List<object> chain)
    {
        int length = 1;
        for (; chain is [List<object> next]; chain = next)
            length++;
        return length;
    }

    private static Exception? Run(int stackBytes, Action action)
    {
        Exception? failure = null;
        Thread thread = new(() => failure = Record.Exception(action), stackBytes);
        thread.Start();
        thread.Join();
        return failure;
    }
}
