using System.Globalization;
using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Core.Tests.Formats;

public sealed class BulkNumberTests
{
    [Fact]
    public void A_number_of_any_length_is_written_like_its_text()
    {
        List<long> numbers = [long.MinValue, long.MaxValue];
        for (Int128 power = 1; power < long.MaxValue; power *= 10)
            numbers.AddRange([(long)power, (long)power - 1, -(long)power, 1 - (long)power]);
        PooledBuffer buffer = PooledBuffer.Rent(1);
        foreach (long number in numbers)
        {
            buffer.Truncate(0);
            new RespWriter(buffer, isResp3: false).Bulk(number);
            string text = number.ToString(CultureInfo.InvariantCulture);
            Assert.Equal($"${text.Length}\r\n{text}\r\n", Encoding.ASCII.GetString(buffer.Span));
        }

        buffer.Release();
    }
}
